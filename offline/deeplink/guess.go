package deeplink

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A WeakError says why a new password is too easy to guess. It matches ErrWeakPassword.
type WeakError struct{ Why string }

func (e *WeakError) Error() string {
	return "this password is too easy to guess: " + e.Why + ". Take another, for example six words"
}

// Is reports whether err is ErrWeakPassword.
func (e *WeakError) Is(err error) bool { return err == ErrWeakPassword }

// CheckPassword refuses a new password that is too easy to guess, whether it is for a link, a
// user or an admin. The other arguments are names that are publicly connected with the
// password's owner. Generated passwords (see Words) always pass. Existing passwords are not
// checked.
func CheckPassword(password []byte, names ...string) error {
	if utf8.RuneCount(password) < MinPassword {
		return ErrWeakPassword
	}
	text := []rune(strings.ToLower(string(password)))
	if distinct(text) < minDistinct {
		return &WeakError{fmt.Sprintf("it has fewer than %d different characters", minDistinct)}
	}
	if surprises(text, nil) < minSurprises {
		return &WeakError{"it is a common word, repeats itself, or follows a row such as 12345, abcde or qwertz"}
	}
	if surprises(text, names) < minSurprises {
		return &WeakError{"it is little more than a name that others know"}
	}
	return nil
}

const (
	minDistinct  = 5
	minSurprises = 5
)

func distinct(text []rune) int {
	text = slices.Clone(text)
	slices.Sort(text)
	return len(slices.Compact(text))
}

// sequences are the alphabet, the digits and keyboard patterns.
var sequences = [][]rune{
	[]rune("abcdefghijklmnopqrstuvwxyz"), []rune("01234567890"),
	[]rune("qwertyuiop"), []rune("qwertzuiopü"), []rune("asdfghjkl"), []rune("asdfghjklöä"), []rune("zxcvbnm"), []rune("yxcvbnm"), []rune("azertyuiop"), []rune("qsdfghjklm"), []rune("wxcvbn"),
	[]rune("1qaz2wsx3edc4rfv5tgb6zhn7ujm"), []rune("1q2w3e4r5t6y7u8i9o0p"), []rune("1q2w3e4r5t6z7u8i9o0p"),
}

// commonWords are the words that an attacker tries first. Each counts as two characters.
var commonWords = []string{
	"password", "passwort", "kennwort", "outrider", "welcome", "willkommen", "letmein", "administrator", "admin", "secret", "geheim", "iloveyou",
	"ichliebedich", "dragon", "monkey", "football", "fussball", "fußball", "baseball", "sunshine", "princess", "master", "hallo", "hello", "changeme", "default", "test",
}

// surprises counts the characters of text that are not predictable from the preceding ones. A
// character is predictable if it continues a sequence or a repetition. Each of the given names
// counts as one character.
func surprises(text []rune, names []string) (n int) {
	known := slices.Clone(commonWords)
	for _, name := range names {
		for _, part := range append(strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), name) {
			if utf8.RuneCountInString(part) > 2 {
				known = append(known, strings.ToLower(part))
			}
		}
	}
	slices.SortFunc(known, func(a, b string) int { return len(b) - len(a) })
	for at := 0; at < len(text); {
		if l := repeated(text, at); l > 1 {
			at += l
			continue
		}
		step := 1
		for _, w := range known {
			if word := []rune(w); len(text)-at >= len(word) && slices.Equal(text[at:at+len(word)], word) {
				step = len(word)
				if slices.Contains(commonWords, w) {
					n++
				}
				break
			}
		}
		if step > 1 || !follows(text, at) {
			n++
		}
		at += step
	}
	return n
}

// repeated returns the length of the longest run that starts at text[pos] and also occurs
// earlier in text, or 0 if that run is shorter than three characters.
func repeated(text []rune, pos int) (most int) {
	for from := range pos {
		l := 0
		for pos+l < len(text) && from+l < pos && text[from+l] == text[pos+l] {
			l++
		}
		if l >= 3 {
			most = max(most, l)
		}
	}
	return most
}

// follows reports whether text[pos] repeats the previous character, or continues a sequence
// that the previous two began, in either direction.
func follows(text []rune, pos int) bool {
	if pos == 0 {
		return false
	}
	if text[pos] == text[pos-1] {
		return true
	}
	if pos < 2 {
		return false
	}
	for _, row := range sequences {
		for i := 1; i+1 < len(row); i++ {
			if row[i] == text[pos-1] && (row[i-1] == text[pos-2] && row[i+1] == text[pos] || row[i+1] == text[pos-2] && row[i-1] == text[pos]) {
				return true
			}
		}
	}
	return false
}
