package stream

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
	"unicode"
)

// refrainTime is how long repetitions of a notice appear as one line in a device's chat.
const refrainTime = 5 * time.Minute

// A Refrain assigns message ids to one connection's notices about automatically repeated
// events. Each refused event causes a notice, but a device shows only one line per message id.
// Equal texts therefore get the same id for refrainTime, so that they do not flood the chat.
type Refrain struct {
	salt  string
	since time.Time
}

// NewRefrain returns a Refrain whose ids differ from those of any other.
func NewRefrain() Refrain { return Refrain{rand.Text(), time.Now()} }

// ID returns the message id for a text. Digits in the text are ignored.
func (r Refrain) ID(text string) string {
	words := strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", r.salt, time.Since(r.since)/refrainTime, words))
	return fmt.Sprintf("%x", sum[:16])
}

// Notice is like the function [Notice], but uses the id that ID returns.
func (r Refrain) Notice(text string) *Packet { return notice(r.ID(text), text) }
