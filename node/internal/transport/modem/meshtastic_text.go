package modem

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// MaxText is the size in bytes of the longest text that Meshtastic apps send.
const MaxText = 200

const (
	maxName  = 40
	maxNames = 256
)

// A Text is a plain Meshtastic message to a channel. Anybody with the channel's key can
// forge all of it.
type Text struct {
	Channel  string
	Index    int // of the channel
	From, ID uint32
	Name     string // the sender's long name if it was heard, else like !1a2b3c4d
	Body     string
}

// On reports whether the text came on the channel with that name or index.
func (t Text) On(channel string) bool {
	return strings.EqualFold(channel, t.Channel) || channel == strconv.Itoa(t.Index)
}

// printable makes one line of foreign bytes that is safe to show.
func printable(b []byte, limit int) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(string(b[:min(len(b), limit)]), "")))
}

// nodeNames are the names that devices have announced.
type nodeNames map[uint32]string

func (n nodeNames) learn(node uint32, user message) {
	delete(n, node)
	for other := range n {
		if len(n) < maxNames {
			break
		}
		delete(n, other)
	}
	n[node] = printable(user.bytes(userLongName), maxName)
}

func (n nodeNames) of(node uint32) string {
	if name := n[node]; name != "" {
		return name
	}
	return fmt.Sprintf("!%08x", node)
}
