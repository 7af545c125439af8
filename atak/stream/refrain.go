package stream

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
	"unicode"
)

// refrainTime is for how long the same words are one line in a device's chat.
const refrainTime = 5 * time.Minute

// A Refrain names the notices of one connection about what a machine repeats. Each refusal
// has its notice. A device shows one line for each id, so the same words share an id for a while.
type Refrain struct {
	salt  string
	since time.Time
}

// NewRefrain makes one whose ids no other has.
func NewRefrain() Refrain { return Refrain{rand.Text(), time.Now()} }

// ID returns the message id of a text. Its numbers do not count.
func (r Refrain) ID(text string) string {
	words := strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", r.salt, time.Since(r.since)/refrainTime, words))
	return fmt.Sprintf("%x", sum[:16])
}

// Notice is the package's Notice under that id.
func (r Refrain) Notice(text string) *Packet { return notice(r.ID(text), text) }
