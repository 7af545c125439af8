//go:build field

package moving

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// The precedences of texts.
const (
	routine = "routine"
	flash   = "flash"
)

const textBytes = 80

var words = strings.Fields("move hold north bridge ford two vehicles at grid ammo water ready section report")

// A mail is a text or a file that has been sent.
type mail struct {
	key     string // the text, or the file's name
	sent    time.Time
	readers []*member
}

// delaySince returns the time from start until the last reader had the mail, or exercise.Never.
func (m mail) delaySince(start time.Time) (delay time.Duration) {
	for _, reader := range m.readers {
		arrived := reader.arrival(m.key)
		if arrived.IsZero() {
			return exercise.Never
		}
		delay = max(delay, arrived.Sub(start))
	}
	return delay
}

func (m mail) delay() time.Duration { return m.delaySince(m.sent) }

func (m mail) arrived() bool { return m.delay() < exercise.Never }

func missing(mails []mail) (count int) {
	for _, m := range mails {
		if !m.arrived() {
			count++
		}
	}
	return count
}

func delays(mails []mail) (sorted exercise.Delays) {
	for _, m := range mails {
		sorted = append(sorted, m.delay())
	}
	slices.Sort(sorted)
	return sorted
}

// listDelays prints the delays in the order of sending.
func listDelays(mails []mail) string {
	var list []string
	for _, m := range mails {
		list = append(list, strings.TrimSuffix(seconds(m.delay()), " s"))
	}
	return strings.Join(list, " ")
}

func (u *unit) writeToRoom(by *member, precedence string) mail {
	u.t.Helper()
	readers := slices.DeleteFunc(slices.Clone(u.members), func(m *member) bool { return m == by })
	return u.write(by, wire.Draft{In: u.room, Precedence: precedence}, readers)
}

func (u *unit) writeTo(by, to *member, precedence string) mail {
	u.t.Helper()
	return u.write(by, wire.Draft{To: to.Name, Precedence: precedence}, []*member{to})
}

func (u *unit) write(by *member, draft wire.Draft, readers []*member) mail {
	u.t.Helper()
	u.written++
	text := fmt.Sprint("text ", u.written)
	for len(text) < textBytes {
		text += " " + words[u.random.IntN(len(words))]
	}
	m := mail{key: text, sent: time.Now(), readers: readers}
	u.rig.Must(by.api.Do(u.t.Context(), "POST", "/v1/messages", wire.NewText{Draft: draft, Text: text}, nil))
	return m
}

// sendFile sends so many random bytes, which cannot be compressed.
func (u *unit) sendFile(by, to *member, size int) mail {
	u.t.Helper()
	u.written++
	content := make([]byte, size)
	rand.Read(content)
	m := mail{key: fmt.Sprintf("file%d.bin", u.written), sent: time.Now(), readers: []*member{to}}
	query := url.Values{"to": {to.Name}, "name": {m.key}}
	answer, err := by.api.Send(u.t.Context(), wire.Request{
		Method: "POST", Path: "/v1/files?" + query.Encode(), Body: bytes.NewReader(content), Type: "application/octet-stream",
	})
	u.rig.Must(err)
	answer.Body.Close()
	return m
}

func awaitArrival(limit time.Duration, mails []mail) error {
	return wait.For(limit, "mail to arrive", func() (bool, error) {
		if count := missing(mails); count > 0 {
			return false, fmt.Errorf("%d of %d messages are missing after %v", count, len(mails), limit)
		}
		return true, nil
	})
}

// requireArrival waits for mail, and ends the run if some is missing after the limit.
func (u *unit) requireArrival(limit time.Duration, mails ...mail) {
	u.t.Helper()
	u.require(awaitArrival(limit, mails))
}

// expectArrival waits for mail, and notes a miss if some is missing after the limit.
func (u *unit) expectArrival(limit time.Duration, mails ...mail) {
	if err := awaitArrival(limit, mails); err != nil {
		u.miss("%v", err)
	}
}
