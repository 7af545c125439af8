package federation

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/offline/typed"
)

// MaxPaper is the largest file with an offer or an answer, in bytes.
const MaxPaper = 256 << 10

const paperType = "OUTRIDER AGREEMENT"

// Paper encodes an offer, or an offer and its answer, as PEM text for a file or a mail.
func Paper(halves ...Half) string {
	var text []byte
	for _, h := range halves {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: paperType, Bytes: h.raw})...)
	}
	return string(text)
}

// Errors of ReadPaper.
var (
	ErrNoPaper = errors.New("it has no offer and no answer, or its end is cut off")
	ErrAltered = errors.New("it is damaged, or was changed after it was signed")
)

var paperBlock = lazyregexp.New(`(?s)-----BEGIN ` + paperType + `-----(.*?)-----END ` + paperType + `-----`)

// ReadPaper decodes the output of Paper, and tolerates what editors and mail programs do to a
// text. For an offer alone, the result's Answer.Root is nil.
func ReadPaper(file []byte) (a Agreement, err error) {
	if len(file) > MaxPaper {
		return a, fmt.Errorf("it has more than %d KiB: %w", MaxPaper>>10, ErrNoPaper)
	}
	var halves [][]byte
	text := typed.Loose(file)
	for _, m := range paperBlock().FindAllStringSubmatch(text, 3) {
		raw, err := base64.StdEncoding.DecodeString(strings.Map(keepBase64, m[1]))
		if err != nil {
			return a, ErrAltered
		}
		halves = append(halves, raw)
	}
	if len(halves) == 0 || len(halves) == 1 && strings.Count(text, "-----BEGIN "+paperType) > 1 {
		return a, ErrNoPaper
	}
	if len(halves) > 1 { // a mail may quote the offer once more below its answer
		a, err = parseAgreement(halves[0], halves[1])
	} else if a.Offer, err = ParseHalf(halves[0]); err == nil && a.Offer.Answers != (Sum{}) {
		err = ErrMalformed
	}
	if err != nil && !errors.Is(err, ErrOwnOffer) && !errors.Is(err, ErrPresets) {
		err = ErrAltered
	}
	return a, err
}

// keepBase64 is a mapping for strings.Map that drops line ends, indents and quote marks.
func keepBase64(r rune) rune {
	if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("+/=", r) {
		return r
	}
	return -1
}
