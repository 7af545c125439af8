package table

import (
	"encoding/xml"
	"io"
)

const (
	maxDepth   = 32
	maxElement = 512 << 10 // bytes of a tag, or of a cell with all that is in it
	maxAttrs   = 1000
)

// tokens bounds what package xml keeps in memory, which is many times its input.
type tokens struct {
	in    io.LimitedReader // renewed for each element
	raw   *xml.Decoder
	depth int
}

func newTokens(r io.Reader) *tokens {
	t := &tokens{in: io.LimitedReader{R: r}}
	t.raw = xml.NewDecoder(&t.in)
	return t
}

func (t *tokens) Token() (xml.Token, error) {
	token, err := t.raw.RawToken()
	switch e := token.(type) {
	case xml.StartElement:
		t.depth++
		if t.depth > maxDepth || len(e.Attr) > maxAttrs {
			return nil, errWorkbook
		}
	case xml.EndElement:
		t.depth--
	}
	if t.in.N == 0 {
		return nil, errWorkbook
	}
	return token, err
}
