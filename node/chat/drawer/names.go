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

// idOf makes an entry's id of what it is: two who save one message make one entry.
func idOf(what []byte) string {
	sum := sha256.Sum256(what)
	return hex.EncodeToString(sum[:idBytes])
}

func isID(s string) bool { return len(s) == 2*idBytes && strings.Trim(s, "0123456789abcdef") == "" }

// safeFolder makes a path harmless as content.SafeName does a name, and cuts what is too deep.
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

// checkFolder refuses a path that would be shown otherwise than it was typed.
func checkFolder(p string) (string, error) {
	if p = strings.Trim(p, "/"); p != safeFolder(p) {
		return "", &chat.Plain{
			Text: fmt.Sprintf("a folder's path has at most %d bytes, and its names are fit for any disk: no dot in front, none of \\ : * ? \" < > |", chat.MaxDrawerPath),
			Is:   chat.ErrInvalid,
		}
	}
	return p, nil
}

// within tells whether a path is a folder or below it.
func within(p, folder string) bool { return strings.HasPrefix(p+"/", folder+"/") }

// nameOfText is the first words of a text, as the name of a file.
func nameOfText(text string) string {
	const most = 40
	words := []rune(strings.Join(strings.Fields(strings.NewReplacer("/", " ", `\`, " ").Replace(text)), " "))
	return content.SafeName(string(words[:min(len(words), most)])) + ".txt"
}
