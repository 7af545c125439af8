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

// A Query is a list of words that must all occur in a message, as substrings. So it also works
// for scripts that put no spaces between words.
type Query [][]byte

// Parse converts a user's input to a Query.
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
		if !bytes.Contains(folded, word) && !(isGrid(word) && containsSpaced(folded, word)) {
			return false
		}
	}
	return true
}

// isGrid reports whether a word has enough digits for a grid reference or a phone
// number, which people write with or without spaces.
func isGrid(word []byte) bool {
	digits := 0
	for _, c := range word {
		if '0' <= c && c <= '9' {
			digits++
		}
	}
	return digits >= 6
}

// containsSpaced is bytes.Contains, ignoring spaces in text.
func containsSpaced(text, word []byte) bool {
	for {
		_, after, found := bytes.Cut(text, word[:1])
		if !found {
			return false
		}
		text = after
		rest := word[1:]
		for _, c := range text {
			if c == rest[0] {
				rest = rest[1:]
				if len(rest) == 0 {
					return true
				}
			} else if c != ' ' {
				break
			}
		}
	}
}

// Fold normalises text so that differences in case, accents and width disappear.
func Fold(text string) []byte { return typed.Fold(text) }
