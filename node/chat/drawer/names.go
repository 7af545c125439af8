package drawer

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

const idBytes = 8

// idOf derives an entry's ID from its source, so that two users who save the same message
// create one entry.
func idOf(source []byte) string {
	sum := sha256.Sum256(source)
	return hex.EncodeToString(sum[:idBytes])
}

func isID(s string) bool { return len(s) == 2*idBytes && strings.Trim(s, "0123456789abcdef") == "" }

// safeFolder sanitises each element of a path with content.SafeName, and drops the elements
// that would make it too long.
func safeFolder(p string) (safe string) {
	for name := range strings.FieldsFuncSeq(p, func(r rune) bool { return r == '/' }) {
		longer := strings.TrimPrefix(safe+"/"+content.SafeName(name), "/")
		if len(longer) > chat.MaxDrawerPath || !content.IsItemName(longer) {
			break
		}
		safe = longer
	}
	return safe
}

// checkFolder trims the slashes around a path, and returns an error if safeFolder would change
// the rest.
func checkFolder(p string) (string, error) {
	p = strings.Trim(p, "/")
	if p != safeFolder(p) {
		return "", &chat.Plain{
			Text: fmt.Sprintf("a folder's path has at most %d bytes, and its names are fit for any disk: no dot in front, none of \\ : * ? \" < > |", chat.MaxDrawerPath),
			Is:   chat.ErrInvalid,
		}
	}
	return p, nil
}

// within reports whether path p is the given folder or lies below it.
func within(p, folder string) bool { return strings.HasPrefix(p+"/", folder+"/") }

// nameOfText makes a file name from the first words of a text.
func nameOfText(text string) string {
	const most = 40
	words := []rune(strings.Join(strings.Fields(strings.NewReplacer("/", " ", `\`, " ").Replace(text)), " "))
	return content.SafeName(string(words[:min(len(words), most)])) + ".txt"
}
