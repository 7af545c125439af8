package atak

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
	"outrider/offline/typed"
)

// A user's devices at this node are contacts of each other. An event from one to another never
// enters the mesh: it waits in the registry.

const (
	maxLocalBytes = 1 << 20 // limit on the events that wait for one device
	localLife     = 30 * 24 * time.Hour
)

var errLocalFull = fmt.Errorf("%w: connect that device first, it has 1 MiB of events waiting", ErrFull)

type localEvent struct {
	At  time.Time
	XML string
}

// putLocal stores an event for a device. It dates the event by the later of the shown time and the
// erasure time, so that the event does not age when the one catches up with the other.
func (r *registry) putLocal(device string, e cot.Event, shown time.Time) error {
	r.localEvents(device) // frees space
	now := r.erasureTime()
	if shown.After(now) {
		now = shown
	}
	xml := e.XML()
	size := len(xml)
	for _, text := range r.store.All(localTable + device) {
		size += len(text)
	}
	if size > maxLocalBytes {
		return errLocalFull
	}
	text, err := json.Marshal(localEvent{now, string(xml)})
	if err != nil {
		return err
	}
	return r.store.Set(localTable+device, fmt.Sprintf("local/%.12x", sha256.Sum256(xml)), string(text))
}

// localEvents returns the events that wait for a device, oldest first. It erases those that were
// delivered, have expired or are unreadable.
func (r *registry) localEvents(device string) (out []keyedEvent) {
	now := r.erasureTime()
	done, at := map[string]string{}, map[string]time.Time{}
	for key, text := range r.store.All(localTable + device) {
		var l localEvent
		err := json.Unmarshal([]byte(text), &l)
		e, malformed := cot.ParseXML([]byte(l.XML))
		if err != nil || malformed != nil || now.Sub(l.At) > localLife || r.store.Get(cursorTable+device, key) != "" {
			done[key] = ""
		} else {
			out = append(out, keyedEvent{key, e})
			at[key] = l.At
		}
	}
	if len(done) > 0 {
		r.check(errors.Join(r.store.SetAll(localTable+device, done), r.store.Compact()))
	}
	slices.SortFunc(out, func(a, b keyedEvent) int { return at[a.key].Compare(at[b.key]) })
	return out
}

// ownContacts returns the user's devices, keyed by the callsign under which they see each other.
func (dir *directory) ownContacts(ctx context.Context) map[string]knownDevice {
	list := dir.registry.contacts()
	if len(list) == 0 {
		return nil
	}
	people, err := dir.user.People(ctx)
	out := map[string]knownDevice{}
	for _, own := range list {
		name := own.Callsign
		if err != nil || len(dir.people.Called(name)) > 0 ||
			slices.ContainsFunc(people, func(p Person) bool { return typed.SameName(p.Name, name) }) ||
			slices.ContainsFunc(list, func(o knownDevice) bool { return o.UID != own.UID && typed.SameName(o.Callsign, name) }) {
			name = own.longName()
		}
		out[name] = own
	}
	return out
}

// showOwn shows the given clients their user's device with the uid only, or all of the user's
// devices if only is empty.
func (us *userSession) showOwn(ctx context.Context, only string, to ...*client) {
	for name, own := range us.directory.ownContacts(ctx) {
		if only != "" && only != own.UID {
			continue
		}
		at := own.at
		at.Callsign = ""
		if !own.isLocated(us.env.cfg.Now()) {
			at = Position{HAE: cot.Unknown, CE: cot.Unknown, Speed: -1, How: "h-g-i-g-o", Time: us.env.cfg.Now().Add(-maxSpan), Span: 2 * maxSpan}
		}
		e := us.env.voice().Track(board.Person{Name: name}, 0, defaultTeam, at)
		e.UID = own.UID
		for _, c := range to {
			if uid, _, ok := c.identity(); ok && uid != own.UID {
				c.put(stream.Pack(e))
			}
		}
	}
}

// toOwn passes an event to those of the user's other devices that it addresses, and removes these
// addresses from it. It reports whether no other recipient remains.
func (us *userSession) toOwn(ctx context.Context, c *client, e *cot.Event) bool {
	marti, chat := e.Find("marti"), e.Find("__chat")
	if marti == nil && chat == nil || !object.Is(e.Type) && e.Type != deletion && !strings.HasPrefix(e.Type, "b-t-f") && !strings.HasPrefix(e.Type, "b-f-t") {
		return false
	}
	found, private := false, chat == nil
	for name, own := range us.directory.ownContacts(ctx) {
		addresses := func(dest cot.Element) bool {
			return dest.Attr("uid") == own.UID || dest.Attr("callsign") == name || dest.Attr("callsign") == own.longName()
		}
		partner := chat.Attr("id") == own.UID
		if own.UID == c.key() || !partner && (marti == nil || !slices.ContainsFunc(marti.Children, addresses)) {
			continue
		}
		found, private = true, private || partner
		if partner && marti != nil {
			marti.Children = nil
		} else if marti != nil {
			marti.Children = slices.DeleteFunc(marti.Children, addresses)
		}
		if err := us.passLocal(own.UID, *e); err != nil {
			c.refuse(e, reasonOf(err), "It was not sent to "+name+": "+err.Error())
		}
	}
	return found && private && (marti == nil || len(marti.Children) == 0)
}

func (us *userSession) passLocal(device string, e cot.Event) error {
	e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(el cot.Element) bool { return el.Name == "marti" })
	if stream.IsPosition(&e) { // the queue may drop a position, but not a marker
		e.Detail = append(e.Detail, cot.E("archive"))
	}
	err := us.registry.putLocal(device, e, us.env.cfg.Now())
	for _, c := range us.clients.all() {
		if c.key() == device {
			c.mail.local.Store(true)
			signal(c.mail.inbox.ready)
		}
	}
	return err
}

// localEvent refreshes the download URL and the stale time of an event that waited for this device.
func (c *client) localEvent(e cot.Event) cot.Event {
	if share := e.Find("fileshare"); share != nil {
		f, err := c.files.spool.Find(share.Attr("sha256"))
		if err != nil {
			return c.notice("about-"+e.UID, "The node does not have "+share.Attr("filename")+" from your other device: it keeps uploads for a day. Send it again.")
		}
		share.Set("senderUrl", c.files.contentURL(c.conn, f.Hash))
	}
	if !object.Is(e.Type) {
		e.Stale = c.env.cfg.Now().Add(max(e.Span(), offerTime))
	}
	return c.env.dress(Item{}, e)
}
