package wire

import (
	"bufio"
	"errors"
	"io"
	"strings"
)

// MaxEvent bounds one event, in bytes.
const MaxEvent = 1 << 20

// An Event is one server-sent event (WHATWG HTML, section 9.2).
type Event struct {
	ID, Name string
	Data     []byte // JSON
}

// ErrEventSize means that an event is longer than MaxEvent.
var ErrEventSize = errors.New("an event of more than 1 MiB")

// ReadEvents parses an event stream and passes every event to handle, until handle returns
// false or an error. A node's stream does not end by itself, so the end of r is reported as
// io.ErrUnexpectedEOF.
func ReadEvents(r io.Reader, handle func(Event) (more bool, err error)) error {
	sc := bufio.NewScanner(r)
	sc.Buffer(nil, MaxEvent)
	var e Event
	id, hasData := "", false
	for sc.Scan() {
		line := sc.Text()
		if line == "" {
			if hasData {
				e.ID = id
				if e.Name == "" {
					e.Name = "message"
				}
				if more, err := handle(e); err != nil || !more {
					return err
				}
			}
			e, hasData = Event{}, false
			continue
		}
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch name {
		case "event":
			e.Name = value
		case "id":
			if !strings.ContainsRune(value, 0) {
				id = value
			}
		case "data":
			if hasData {
				e.Data = append(e.Data, '\n')
			}
			e.Data = append(e.Data, value...)
			hasData = true
			if len(e.Data) > MaxEvent {
				return ErrEventSize
			}
		}
	}
	if errors.Is(sc.Err(), bufio.ErrTooLong) {
		return ErrEventSize
	}
	if sc.Err() != nil {
		return sc.Err()
	}
	return io.ErrUnexpectedEOF
}
