package typed

import (
	"errors"
	"io"
	"strings"

	"golang.org/x/text/encoding/charmap"
)

// Charset reads what an XML document says it is written in beside UTF-8. It is
// the CharsetReader of an xml.Decoder.
func Charset(label string, in io.Reader) (io.Reader, error) {
	switch strings.ToLower(label) {
	case "ascii", "us-ascii", "utf8": // what stands there beside ASCII is UTF-8
		return in, nil
	case "iso-8859-1", "latin1", "windows-1252":
		return charmap.Windows1252.NewDecoder().Reader(in), nil // both, as browsers read them
	}
	return nil, errors.New("typed: unsupported encoding")
}
