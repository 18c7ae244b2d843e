package report

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"

	"github.com/rocemu/rocemu/report/result"
)

// WriteJSON writes r as indented JSON.
func WriteJSON(w io.Writer, r *result.Result) error {
	// The devices make up most of a large result. Encoding them in pieces uses all
	// cores and little memory.
	outline := *r
	outline.RNICs, outline.Switches = nil, nil
	var text bytes.Buffer
	if err := encodeIndented(&text, &outline, 0); err != nil {
		return err
	}
	out := bufio.NewWriter(w) // keeps the first write error
	rest, rnicErr := spliceMap(out, text.Bytes(), "rnics", r.RNICs, 256)
	rest, switchErr := spliceMap(out, rest, "switches", r.Switches, 4)
	_, _ = out.Write(rest)
	return errors.Join(rnicErr, switchErr, out.Flush())
}

// encodeIndented writes v and a newline, as a value that is nested depth levels deep.
func encodeIndented(w *bytes.Buffer, v any, depth int) error {
	e := json.NewEncoder(&indenter{out: w, depth: depth})
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// spliceMap writes an indented object up to the given top-level field, with m in
// place of that field's null, and returns the rest. It encodes m in pieces of
// perPiece entries, several at a time.
func spliceMap[V any](out *bufio.Writer, object []byte, field string, m map[string]V, perPiece int) (rest []byte, err error) {
	const closing = "\n  }"
	if m == nil {
		return object, nil
	}
	label := "\n  \"" + field + "\": "
	before, rest, _ := bytes.Cut(object, []byte(label+"null"))
	_, _ = out.Write(before)
	if len(m) == 0 {
		_, _ = out.WriteString(label + "{}")
		return rest, nil
	}
	pieces, separator := make([]bytes.Buffer, runtime.GOMAXPROCS(0)), label+"{"
	for keys := range slices.Chunk(sortedKeys(m), perPiece*len(pieces)) {
		groups := slices.Collect(slices.Chunk(keys, perPiece))
		if err := encodePieces(pieces, m, groups); err != nil {
			return nil, err
		}
		for i := range groups {
			_, _ = out.WriteString(separator)
			_, _ = out.Write(pieces[i].Bytes()[len("{") : pieces[i].Len()-len(closing+"\n")])
			separator = ","
		}
	}
	_, _ = out.WriteString(closing)
	return rest, nil
}

// encodePieces sets pieces[i] to an object with the entries of m that groups[i] names.
func encodePieces[V any](pieces []bytes.Buffer, m map[string]V, groups [][]string) error {
	errs := make([]error, len(groups))
	var wg sync.WaitGroup
	for i, keys := range groups {
		wg.Go(func() {
			subset := make(map[string]V, len(keys))
			for _, k := range keys {
				subset[k] = m[k]
			}
			pieces[i].Reset()
			errs[i] = encodeIndented(&pieces[i], subset, 1)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// indenter is like [json.Indent] with two spaces, but faster because it does not
// validate. Its input must be valid, compact JSON.
type indenter struct {
	out   *bytes.Buffer
	depth int

	inString bool
	escaped  bool // the previous byte began an escape sequence
	opened   bool // the previous byte opened an object or array
}

// Write implements [io.Writer].
func (in *indenter) Write(p []byte) (int, error) {
	in.out.Grow(2 * len(p))
	in.out.Write(in.appendIndented(in.out.AvailableBuffer(), p))
	return len(p), nil
}

func (in *indenter) appendIndented(dst, src []byte) []byte {
	for _, c := range src {
		if in.inString {
			in.inString, in.escaped = in.escaped || c != '"', !in.escaped && c == '\\'
			dst = append(dst, c)
			continue
		}
		closes := c == '}' || c == ']'
		if closes {
			in.depth--
		}
		if in.opened != closes { // an empty object or array stays on one line
			dst = appendNewline(dst, in.depth)
		}
		dst, in.opened = append(dst, c), false
		switch c {
		case '"':
			in.inString = true
		case '{', '[':
			in.depth++
			in.opened = true
		case ',':
			dst = appendNewline(dst, in.depth)
		case ':':
			dst = append(dst, ' ')
		}
	}
	return dst
}

// appendNewline appends a newline and depth levels of indentation.
func appendNewline(dst []byte, depth int) []byte {
	dst = append(dst, '\n')
	for range depth {
		dst = append(dst, "  "...)
	}
	return dst
}
