package federation

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"outrider/offline/typed"
)

// MaxPaper is the most that a file with an offer or an answer has, in bytes.
const MaxPaper = 256 << 10

const paperType = "OUTRIDER AGREEMENT"

// Paper writes an offer, or an offer and its answer, as text for a file or a mail.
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

var paperBlock = regexp.MustCompile(`(?s)-----BEGIN ` + paperType + `-----(.*?)-----END ` + paperType + `-----`)

// ReadPaper finds what Paper wrote in a text as editors and mail programs leave it.
// Of an offer alone, the agreement's Answer has no Root.
func ReadPaper(file []byte) (a Agreement, err error) {
	if len(file) > MaxPaper {
		return a, fmt.Errorf("it has more than %d KiB: %w", MaxPaper>>10, ErrNoPaper)
	}
	var halves [][]byte
	text := typed.Loose(file)
	for _, m := range paperBlock.FindAllStringSubmatch(text, 3) {
		raw, err := base64.StdEncoding.DecodeString(strings.Map(ofBase64, m[1]))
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

// ofBase64 drops line ends, indents and the marks of quotation.
func ofBase64(r rune) rune {
	if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("+/=", r) {
		return r
	}
	return -1
}
