package mission

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"strings"
	"time"

	"outrider/atak/internal/marti"
)

// A logEntry is an entry of a mission's log, stored as one replicated item. The id that clients
// see consists of the mission's guid, a dot and the item's key.
type logEntry struct {
	Content  string   `json:"content"`
	Creator  string   `json:"creatorUid,omitempty"`
	DTG      any      `json:"dtg,omitempty"` // date-time group: the time that the client gave, returned unchanged
	EntryUID string   `json:"entryUid,omitempty"`
	Hashes   []string `json:"contentHashes,omitempty"`
	Keywords []string `json:"keywords,omitempty"`
	Made     int64    `json:"made"` // creation time in Unix ms
}

const logType = "com.bbn.marti.sync.model.LogEntry"

func (c call) entryView(r record[logEntry]) object {
	e, made := r.decoded, marti.Time(time.UnixMilli(r.decoded.Made))
	v := object{
		"id": c.guid() + "." + r.Key, "content": e.Content, "creatorUid": e.Creator, "entryUid": e.EntryUID, "missionNames": []string{c.Name},
		"servertime": marti.Time(r.Changed), "created": made, "dtg": made, "contentHashes": orEmpty(e.Hashes), "keywords": orEmpty(e.Keywords),
	}
	if e.DTG != nil {
		v["dtg"] = e.DTG
	}
	return v
}

// entries returns, in JSON form, the log entries that changed or arrived in the time range that
// the request gives.
func (c call) entries() ([]object, error) {
	span, err := c.span()
	if err != nil {
		return nil, err
	}
	list, err := liveRecords[logEntry](c.ctx, c.s, c.roomID(), c.space(logs))
	out := []object{}
	for _, r := range list {
		if span.sees(r.Item) {
			out = append(out, c.entryView(r))
		}
	}
	return out, err
}

func (c call) log() error {
	list, err := c.entries()
	if err != nil {
		return err
	}
	return c.ok(logType, list)
}

// logEntry serves /logs/entries. path holds the remaining segments.
func (c call) logEntry(path []string) error {
	if c.r.Method == http.MethodPost || c.r.Method == http.MethodPut {
		return c.writeEntry()
	}
	needs, ok := map[string]role{http.MethodGet: reader, http.MethodDelete: writer}[c.r.Method]
	if !ok || len(path) != 1 {
		return errNoEntry
	}
	r, err := c.findEntry(path[0], needs)
	switch {
	case err != nil:
		return err
	case needs == writer:
		return c.erase(c.ctx, logs, r.Key)
	}
	return c.ok(logType, c.entryView(r))
}

var errNoEntry = refuse(http.StatusNotFound, "there is no such entry of a log")

// findEntry finds a log entry by id, checks the user's role in the entry's mission, and makes
// that mission the call's mission.
func (c *call) findEntry(id string, needs role) (record[logEntry], error) {
	guid, key, _ := strings.Cut(id, ".")
	if err := c.authorize(guid, needs); err != nil {
		return record[logEntry]{}, err
	}
	list, err := liveRecords[logEntry](c.ctx, c.s, c.roomID(), c.space(logs))
	for _, r := range list {
		if r.Key == key {
			return r, nil
		}
	}
	return record[logEntry]{}, cmp.Or(err, errNoEntry)
}

// writeEntry replaces the log entry whose id is in the request body. If the body has no id,
// writeEntry adds an entry to each mission that the body names. POST and PUT behave alike.
func (c call) writeEntry() error {
	var in struct {
		logEntry
		ID           string
		MissionNames []string
	}
	if err := c.body(&in); err != nil {
		return err
	}
	r := record[logEntry]{Item: Item{Key: rand.Text()[:16], Changed: c.s.Now()}, decoded: in.logEntry}
	r.decoded.Made, r.decoded.Creator = c.s.Now().UnixMilli(), cmp.Or(r.decoded.Creator, c.creator())
	var to []mission
	if in.ID != "" {
		old, err := c.findEntry(in.ID, writer)
		if err != nil {
			return err
		}
		r.Key = old.Key
		r.decoded.Made = old.decoded.Made
		to = []mission{c.mission}
		in.MissionNames = nil
	} else if n := len(in.MissionNames); n == 0 || n > 8 {
		return refuse(http.StatusBadRequest, "an entry names 1 to 8 missions")
	}
	for _, name := range in.MissionNames {
		if err := c.authorize(name, writer); err != nil {
			return err
		}
		to = append(to, c.mission)
	}
	for _, m := range to {
		if err := m.put(c.ctx, logs, r.Key, r.decoded); err != nil {
			return err
		}
	}
	return c.answer(http.StatusCreated, logType, c.entryView(r))
}
