package search

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"outrider/node/chat/internal/chat"
	"outrider/offline/typed"
)

// MaxQuery is the longest query, in bytes.
const MaxQuery = 200

// A Query is words that a message must all have, anywhere in it. So it needs no
// blanks between words, which some scripts do not write.
type Query [][]byte

// Parse reads what a user has typed.
func Parse(typed string) (Query, error) {
	if len(typed) <= MaxQuery && utf8.ValidString(typed) {
		if q := bytes.Fields(Fold(typed)); len(q) > 0 {
			return q, nil
		}
	}
	return nil, &chat.Plain{Text: fmt.Sprintf("a search needs a word, and has at most %d bytes", MaxQuery), Is: chat.ErrInvalid}
}

// Matches tells whether a text has all words.
func (q Query) Matches(text string) bool { return q.matches(Fold(text)) }

func (q Query) matches(folded []byte) bool {
	for _, word := range q {
		if !bytes.Contains(folded, word) {
			return false
		}
	}
	return true
}

// Fold makes texts equal that differ in case, accents or width.
func Fold(text string) []byte { return typed.Fold(text) }
