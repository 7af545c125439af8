package hq

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
)

const (
	archivePage    = 15 * time.Minute // of one request, whose answer also has all positions of that time
	maxMissedBytes = 4 << 20
	maxHandled     = 50 * maxPending
)

// An archiveSearch finds the texts, offers and receipts for some members in TAK Server's archive, and
// the alerts that were cancelled.
// It reads backwards, so that it meets the beacon that reports an event as forwarded before the event.
type archiveSearch struct {
	members  []party
	from, to time.Time // what is left to read, by the server's clock
	isTagged func(*cot.Event) bool

	handled map[string]bool
	found   []missedEvent            // newest first
	alerts  map[string]archivedAlert // by uid
	bytes   int
	dropped int // events beyond the limits
}

// An archivedAlert is the last event of an alert.
type archivedAlert struct {
	time      time.Time
	cancelled bool
}

type missedEvent struct {
	cot.Event
	to, key string
}

// run reads the archive. After an error, the next call continues with the page that has failed.
func (s *archiveSearch) run(ctx context.Context, server *fileServer) error {
	for s.to.After(s.from) {
		start := s.to.Add(-min(archivePage, s.to.Sub(s.from)))
		query := url.Values{"start": {start.UTC().Format(timeLayout)}, "end": {s.to.UTC().Format(timeLayout)}, "isFiltered": {"false"}}
		page, err := server.open(ctx, http.MethodGet, "api/cot/sa?"+query.Encode(), payload{})
		if err == nil {
			err = eachEvent(page, s.add)
			page.Close()
		}
		if err != nil && !errors.Is(err, errNoFile) { // status 404 means an empty page, or a server without an archive
			return err
		}
		s.to = start
	}
	return nil
}

func (s *archiveSearch) add(text []byte) {
	e, err := cot.ParseXML(text)
	if err != nil {
		return
	}
	for key := range strings.FieldsSeq(e.Find("__gateway").Attr("handled")) {
		if len(s.handled) < maxHandled && len(key) == len(digest()) {
			s.handled[strings.Clone(key)] = true
		}
	}
	if isBroadcastAlert(&e) {
		s.addAlert(&e)
	}
	callsigns, uids, _ := e.Dests()
	for _, m := range s.members {
		if !slices.Contains(callsigns, m.Callsign) && !slices.Contains(uids, m.UID) || s.isTagged(&e) {
			continue
		}
		switch key := eventKey(&e, m.UID); {
		case key == "", s.handled[key], slices.ContainsFunc(s.found, func(f missedEvent) bool { return f.key == key }):
		case len(s.found) >= maxPending || s.bytes+len(text) > maxMissedBytes:
			s.dropped++
		default:
			s.found = append(s.found, missedEvent{e, m.UID, key})
			s.bytes += len(text)
		}
	}
}

func (s *archiveSearch) addAlert(e *cot.Event) {
	if s.alerts == nil {
		s.alerts = map[string]archivedAlert{}
	}
	last, known := s.alerts[e.UID]
	fits := known || len(s.alerts) < maxPending && len(e.UID) <= maxID
	if fits && e.Time.After(last.time) {
		s.alerts[strings.Clone(e.UID)] = archivedAlert{e.Time, e.Type == object.Cancel}
	}
}

// eachEvent visits the <event> elements of a document, except those longer than maxEvent. It does
// not parse the document, because the server escapes no uid, and one bad event would hide the rest.
func eachEvent(r io.Reader, visit func([]byte)) error {
	var event []byte
	for in := bufio.NewReader(r); ; {
		part, err := in.ReadSlice('>')
		if i := bytes.Index(part, []byte("<event ")); i >= 0 {
			event = bytes.Clone(part[i:])
		} else if event != nil {
			event = append(event, part...)
		}
		switch {
		case len(event) > maxEvent:
			event = nil
		case bytes.HasSuffix(event, []byte("</event>")):
			visit(event)
			event = nil
		}
		if err == io.EOF {
			return nil
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
	}
}
