package typed

import (
	"errors"
	"io"
	"strings"

	"golang.org/x/text/encoding/charmap"
)

// Charset converts an XML document from its declared encoding to UTF-8. Use it as the
// CharsetReader of an xml.Decoder.
func Charset(label string, in io.Reader) (io.Reader, error) {
	switch strings.ToLower(label) {
	case "ascii", "us-ascii", "utf8": // non-ASCII bytes in such documents are taken as UTF-8
		return in, nil
	case "iso-8859-1", "latin1", "windows-1252":
		return charmap.Windows1252.NewDecoder().Reader(in), nil // like browsers, treat Latin-1 as Windows-1252
	}
	return nil, errors.New("typed: unsupported encoding")
}
