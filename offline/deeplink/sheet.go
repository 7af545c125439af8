package deeplink

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"outrider/mesh/lazyregexp"
	"outrider/offline/typed"
)

// SheetWords is the number of words in a recovery phrase. Each holds 11 bits, and together they
// hold 32 bytes and an 8-bit checksum.
const SheetWords = 24

// ErrSheet means that words are not a recovery phrase: one is not in the word list, their
// number is wrong, or the checksum does not match.
var ErrSheet = errors.New("these are not the 24 words of a recovery phrase")

// SheetFrom encodes a secret as a recovery phrase.
func SheetFrom(secret [32]byte) string {
	all := append(secret[:], sha256.Sum256(secret[:])[0])
	out := make([]string, SheetWords)
	for i := range out {
		n := 0
		for bit := i * wordBits; bit < (i+1)*wordBits; bit++ {
			n = n<<1 | int(all[bit/8]>>(7-bit%8)&1)
		}
		out[i] = words[n]
	}
	return strings.Join(out, " ")
}

// A SheetError says what is wrong with a recovery phrase. It matches ErrSheet. Its text gives
// positions and never words, because those are secret.
type SheetError struct {
	Count int    // the number of words given
	Place int    // position of the first word that is not in the word list, from 1; 0 if all are in it
	Word  string // that word as typed; show it only to the person who typed it
}

func (e *SheetError) Error() string {
	switch {
	case e.Place > 0 && e.Count == SheetWords:
		return fmt.Sprintf("word %d is not in the word list: check its spelling", e.Place)
	case e.Count == SheetWords:
		return "the recovery phrase has a wrong checksum: a word is wrong, or two changed places"
	}
	return fmt.Sprintf("a recovery phrase has %d words, these are %d", SheetWords, e.Count)
}

func (e *SheetError) Is(err error) bool { return err == ErrSheet }

// ReadSheet decodes a recovery phrase. It finds the words in a text as people type or save it:
// on several lines, numbered, with commas or capitals, cut to four letters, or in the sheet's
// own text or HTML file. Its error is a *SheetError.
func ReadSheet(text string) (secret [32]byte, err error) {
	text = lineEnds.Replace(typed.Plain(text))
	if strings.Contains(text, "<") {
		text = tags().ReplaceAllString(items().ReplaceAllString(text, " "), "\n\n")
	}
	all := sheetWords(text)
	if secret, err = fromWords(all); err == nil {
		return secret, nil
	}
	// Other text may surround the phrase, so try each paragraph. If none decodes, report the
	// error of the one with the largest share of listed words.
	best := countListed(all) * 10 / max(1, len(all))
	for _, part := range blank().Split(text, -1) {
		list := sheetWords(part)
		s, e := fromWords(list)
		if e == nil {
			return s, nil
		}
		if share := countListed(list) * 10 / max(1, len(list)); len(list) >= SheetWords/2 && share > best {
			best, err = share, e
		}
	}
	return secret, err
}

// lineEnds normalises the line ends of other systems, including old Macs.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

var (
	items = lazyregexp.New(`(?i)</?(?:li|b|strong|em|i|span|font|code)\b[^>]*>`) // HTML tags that do not end a paragraph
	tags  = lazyregexp.New(`(?is)<style.*?</style>|<[^>]*>`)
	blank = lazyregexp.New(`\n[ \t]*\n`)
)

func sheetWords(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
}

// countListed returns how many words of list are in the word list.
func countListed(list []string) (n int) {
	for _, w := range list {
		if _, ok := findWord(words, wordStart, strings.ToLower(w)); ok {
			n++
		}
	}
	return n
}

// fromWords decodes the words of a recovery phrase and verifies its checksum.
func fromWords(list []string) (secret [32]byte, err error) {
	var all [33]byte
	for at, w := range list {
		found, ok := findWord(words, wordStart, strings.ToLower(w))
		if !ok {
			return secret, &SheetError{Count: len(list), Place: at + 1, Word: w}
		}
		if at >= SheetWords {
			break
		}
		n := wordIndex(found)
		for bit := range wordBits {
			to := at*wordBits + bit
			all[to/8] |= byte(n>>(wordBits-1-bit)&1) << (7 - to%8)
		}
	}
	copy(secret[:], all[:])
	if len(list) != SheetWords || sha256.Sum256(secret[:])[0] != all[32] {
		return [32]byte{}, &SheetError{Count: len(list)}
	}
	return secret, nil
}

func wordIndex(w string) int {
	at, _ := slices.BinarySearch(words, w)
	return at
}
