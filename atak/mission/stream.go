package mission

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/marti"
)

// noticeTime is the time until a notice goes stale, as on TAK Server.
const noticeTime = 20 * time.Second

// Dests returns the elements by which an event is addressed to missions.
func Dests(e *cot.Event) (out []*cot.Element) {
	if marti := e.Find("marti"); marti != nil {
		for i := range marti.Children {
			if d := &marti.Children[i]; d.Name == "dest" && missionOfDest(d) != "" {
				out = append(out, d)
			}
		}
	}
	return out
}

// missionOfDest returns the guid, or else the name, of the mission that a <dest> element addresses.
func missionOfDest(dest *cot.Element) string {
	return cmp.Or(dest.Attr("mission-guid"), dest.Attr("mission"))
}

// Take adds a device's event to the missions that it is addressed to. A deletion removes its object
// from them.
func (s Service) Take(ctx context.Context, device string, e cot.Event) error {
	dests := Dests(&e)
	if len(dests) > 8 {
		return refuse(http.StatusBadRequest, "an event goes to 8 missions at most")
	}
	for _, dest := range dests {
		m, _, err := s.authorize(ctx, missionOfDest(dest), "", writer)
		switch {
		case err != nil:
		case e.Type == "t-x-d-d":
			err = m.erase(ctx, marks, e.Find("link").Attr("uid"))
		default:
			err = m.takeMark(ctx, device, e, dest)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeMark stores an event from a stream. The mark keeps its place unless dest names another.
func (m mission) takeMark(ctx context.Context, device string, e cot.Event, dest *cot.Element) error {
	old, err := lookup[markMeta](ctx, m, marks, e.UID)
	if err != nil {
		return err
	}
	at := keptPlacement(old)
	if layer := dest.Attr("path"); layer != "" && layer != at.Layer {
		at.Layer, at.Order = layer, 0
	}
	err = m.putMark(ctx, e, markMeta{device, at})
	if err != nil || dest.Attr("after") == "" {
		return err
	}
	err = m.place(ctx, []string{e.UID}, at.Layer, dest.Attr("after"))
	if errors.Is(err, errNoNode) || errors.Is(err, errBelowItself) { // the mark is stored, which matters more than its order
		return nil
	}
	return err
}

// ChatRoom returns the room of the mission that a chat is addressed to.
func (s Service) ChatRoom(ctx context.Context, e cot.Event) (string, error) {
	dests := Dests(&e)
	if len(dests) != 1 {
		return "", refuse(http.StatusBadRequest, "a chat goes to one mission")
	}
	m, _, err := s.authorize(ctx, missionOfDest(dests[0]), "", reader)
	if err == nil && m.closed() {
		err = refuse(http.StatusForbidden, "all of its room would read it, and the mission is for fewer: write in a group of those people")
	}
	return m.roomID(), err
}

// notice returns a TAK Server notification about the mission. eventType is the CoT type, and
// changeType is the type attribute of its <mission> element.
func (m mission) notice(eventType, changeType, author string, children ...cot.Element) cot.Event {
	now := m.s.Now().UTC().Truncate(time.Millisecond)
	about := cot.E("mission", "type", changeType, "tool", m.tool(), "name", m.Name, "guid", m.guid(), "authorUid", author).With(children...)
	return cot.Event{UID: rand.Text(), Type: eventType, How: "h-g-i-g-o", Time: now, Start: now, Stale: now.Add(noticeTime), Point: cot.NoPoint, Detail: []cot.Element{about}}
}

// elements converts the fields of a JSON object to XML elements, sorted by name. It omits lists
// of strings.
func elements(v object) (out []cot.Element) {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		if _, list := v[name].([]string); !list {
			out = append(out, cot.Element{Name: name, Text: fmt.Sprint(v[name])})
		}
	}
	return out
}

func (m mission) contentNotice(it Item, creator string, what ...cot.Element) cot.Event {
	change := cot.E("MissionChange").With(elements(m.change(kindOf(it), it, creator))...).With(what...)
	return m.notice("t-x-m-c", "CHANGE", creator, cot.E("MissionChanges").With(change))
}

func (m mission) markNotice(k mark) cot.Event {
	e := k.event
	details := cot.E("details", "type", e.Type, "callsign", e.Callsign())
	if !k.gone() {
		details = details.With(cot.E("location", "lat", fmt.Sprint(e.Point.Lat), "lon", fmt.Sprint(e.Point.Lon)))
	}
	return m.contentNotice(k.Item, k.creator(), cot.Element{Name: "contentUid", Text: k.Key}, details)
}

func (m mission) fileNotice(r record[File]) cot.Event {
	e := entryOf(r)
	return m.contentNotice(r.Item, e.creator(), cot.E("contentResource").With(elements(e.resource())...))
}

// notifySubscribers sends events to the user's subscribed devices. It skips the device whose uid is
// originUID, because that device caused the events. An unidentified client gets the events too,
// because it may be a subscriber.
func (m mission) notifySubscribers(ctx context.Context, originUID string, events ...cot.Event) error {
	uids, err := m.ownDevices(ctx)
	if err != nil || len(uids) == 0 {
		return err
	}
	as, err := m.role(ctx, "")
	if as != outsider {
		m.s.Send(func(uid string) bool { return uid == "" || uid != originUID && slices.Contains(uids, uid) }, events...)
	}
	return err
}

func everyClient(string) bool { return true }

// Changed notifies the user's clients that an item was created, replaced or deleted. If the
// item records the deletion of a mission, Changed also deletes the items that the user wrote in
// that mission.
func (s Service) Changed(ctx context.Context, it Item) error {
	guid, part := it.Key, it.Space
	if rest, ok := strings.CutPrefix(it.Space, drawers); ok {
		guid, part = rest, drawers
	} else if words := strings.Split(it.Space, "/"); len(words) == 3 && words[0] == "mission" {
		guid, part = words[1], words[2]
	} else if it.Space != heads && it.Space != ends {
		return nil
	}
	if r, ok := read[end](it); part == ends && ok && !it.gone() && isGUID(guid) {
		m := mission{head: head{Name: r.decoded.Name, Texts: map[string]string{"tool": r.decoded.Tool}}, s: s, item: it}
		s.Send(everyClient, m.notice("t-x-m-d", "DELETE", r.decoded.Creator))
		return s.deleteOwnItems(ctx, place{it.In, guid})
	}
	all, err := s.missions(ctx)
	if i := slices.IndexFunc(all, func(m mission) bool { return m.roomID() == it.In && m.guid() == guid }); i >= 0 {
		return all[i].changed(ctx, part, it)
	}
	return err
}

// partNotices are the types of the notices that only tell a client which part to fetch again.
var partNotices = map[string]string{logs: "t-x-m-c-l", keywords: "t-x-m-c-k", layers: "t-x-m-c-h", placements: "t-x-m-c-h"}

// changed notifies the user's clients of a changed item of this mission. part says what the
// item stores: the mission's properties (heads), a role, a map object (marks), a file entry
// (drawers), a log entry, a keyword or a layer. Properties written within a second of the
// creation time count as the mission's creation.
func (m mission) changed(ctx context.Context, part string, it Item) error {
	switch part {
	case heads:
		if m.item.Changed.Sub(m.Created).Abs() > time.Second {
			return m.notifySubscribers(ctx, "", m.notice("t-x-m-c-m", "CHANGE", it.Author.UID))
		}
		if !m.InviteOnly {
			m.s.Send(everyClient, m.notice("t-x-m-n", "CREATE", m.Creator))
		}
		grants, err := m.grants(ctx) // an invitation may have arrived before the mission's properties
		if g := grants[m.s.Self().UID]; g.decoded.Invited {
			m.granted(g)
		}
		return err
	case roles:
		if g, ok := read[grant](it); ok && !it.gone() && it.Key == m.s.Self().UID && it.Author.UID != it.Key {
			m.granted(g)
		}
	case marks:
		r, readable := read[markMeta](it)
		k, ok := markOf(r)
		if !readable || !ok {
			return nil
		}
		if k.gone() {
			return m.notifySubscribers(ctx, "", m.markNotice(k))
		}
		if it.Author.UID != m.s.Self().UID {
			r.decoded.Creator = ""
		}
		return m.notifySubscribers(ctx, r.decoded.Creator, k.event, m.markNotice(k))
	case drawers: // a new file is announced only when its content has arrived, because a client fetches it immediately
		if r, ok := read[File](it); ok && (it.gone() || m.s.Here(ctx, m.roomID(), entryOf(r).File)) {
			return m.notifySubscribers(ctx, "", m.fileNotice(r))
		}
	case logs, keywords, layers, placements:
		return m.notifySubscribers(ctx, "", m.notice(partNotices[part], "CHANGE", it.Author.UID))
	}
	return nil
}

// granted notifies the user's clients of an invitation or a new role.
func (m mission) granted(g record[grant]) {
	e := m.notice("t-x-m-r", "INVITE", g.decoded.Creator, cot.E("role", "type", string(g.decoded.Role)))
	if g.decoded.Invited {
		e.Type = "t-x-m-i"
		e.Detail[0].Attrs = append(e.Detail[0].Attrs, cot.Attr{Name: "token", Value: m.token()})
	}
	m.s.Send(everyClient, e)
}

// Arrived is called when a room's file has arrived completely. It notifies the subscribers of
// the missions that list the file. It reports whether the file is in any drawer, that is, in
// the file list of the room or of one of its missions.
func (s Service) Arrived(ctx context.Context, in, name string, size int64) (kept bool, err error) {
	fits := func(r record[File]) bool { return r.decoded.Name == name && r.decoded.Size == size }
	for _, space := range []string{roomsDrawer, marti.AttachmentSpace} {
		own, err := liveRecords[File](ctx, s, in, space)
		if err != nil {
			return false, err
		}
		kept = kept || slices.ContainsFunc(own, fits)
	}
	all, err := s.missions(ctx)
	for _, m := range all {
		files, err := liveRecords[File](ctx, s, in, m.drawer().space)
		if i := slices.IndexFunc(files, fits); i >= 0 && m.roomID() == in {
			kept, err = true, m.notifySubscribers(ctx, "", m.fileNotice(files[i]))
		}
		if err != nil {
			return kept, err
		}
	}
	return kept, err
}
