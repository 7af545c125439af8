package atak

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"

	"outrider/atak/cot"
	"outrider/atak/internal/alias"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// Inside the bridge a person has one uid, derived from their user id. At each connection, events
// are translated between these uids and the uids of devices.

const (
	// displacedPrefix renames a map object that has the uid of a device, so that neither hides the other.
	displacedPrefix = "OUTRIDER.object."
	sourcePrefix    = "BAO.F.ATAK."
)

// outbound translates an event for the client; ok is false if it is not to be sent.
func (c *client) outbound(e cot.Event) (_ cot.Event, ok bool) {
	uids := c.registry.uids
	switch {
	case strings.HasPrefix(e.Type, "t-x-m"): // missions have their own lists of people
		return e, true
	case e.Type == deletion:
		e.Detail, _ = alias.Rewrite(e.Detail, func(a cot.Attr) string {
			if a.Name == "uid" && uids.Claimed(a.Value) {
				return displacedPrefix + a.Value
			}
			return uids.Shown(a.Value)
		})
		return e, true
	case e.Type == "b-t-f":
		from := e.Find("link").Attr("uid")
		e.UID = strings.Replace(e.UID, from, uids.Shown(from), 1)
	case object.Reserved(e.UID):
		e.UID = uids.Shown(e.UID)
	case !uids.Claimed(e.UID):
	case stream.IsPosition(&e): // a feed has heard the same device
		return e, false
	default:
		e.UID = displacedPrefix + e.UID
	}
	e.Detail, _ = alias.Rewrite(e.Detail, func(a cot.Attr) string {
		uid := strings.TrimPrefix(a.Value, sourcePrefix)
		if !object.Reserved(uid) {
			return a.Value
		}
		shown := uids.Shown(uid)
		if id, _ := personOf(uid); id == c.self.ID {
			shown = cmp.Or(c.ownUID(), uid)
		}
		return strings.TrimSuffix(a.Value, uid) + shown
	})
	return e, true
}

// ownUID returns the uid that replaces references to the user. While it is unknown, the map is
// marked to be sent again.
func (c *client) ownUID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	uid := cmp.Or(c.uid, c.presumed)
	c.lacksMap = c.lacksMap || uid == ""
	if !alias.Valid(uid) {
		return ""
	}
	return uid
}

// replaceContact removes a device's old contact for a track whose uid has changed. If written is
// not nil, call it once the new contact has been written.
func (c *client) replaceContact(track, uid string) (written func()) {
	key := "contact/" + track
	old := c.cursor.Get(key)
	if old == uid {
		return nil
	}
	if old == "" && c.presumed != "" { // the track may have been sent and never confirmed
		old = track
	}
	if own, _, _ := c.identity(); old != "" && old != uid && old != own && !c.registry.uids.InUse(old) {
		c.put(stream.Pack(c.env.voice().TakeOff(old, usualType)))
	}
	if old != "" && old != uid {
		signal(c.regroup) // the device's groups list the old uid
	}
	return c.cursor.Queue(key, uid)
}

// groupVersion changes with a group's announcement, and with the uids of its members.
func (c *client) groupVersion(announcement MessageID, members []string) string {
	text := []byte(announcement)
	for _, uid := range members {
		text = fmt.Appendln(text, c.registry.uids.Shown(uid))
	}
	return fmt.Sprintf("%s%.8x", c.installation(), sha256.Sum256(text))
}

// inbound translates an event of the client. References in map objects keep the uids of devices.
func (c *client) inbound(e cot.Event) cot.Event {
	e.UID = strings.TrimPrefix(e.UID, displacedPrefix)
	switch r := c.registry; e.Type {
	case "b-t-f-r", "b-t-f-d":
		e.UID = r.ids.Message(c.env.gates.Load().ownID(c, e.UID))
	case deletion:
		e.Detail, _ = alias.Rewrite(e.Detail, func(a cot.Attr) string { return strings.TrimPrefix(a.Value, displacedPrefix) })
	case "b-t-f":
		own, _, _ := c.identity()
		chat := e.Find("__chat")
		e.Detail, _ = alias.Rewrite(e.Detail, func(a cot.Attr) string {
			isGroup := a.Value == chat.Attr("id") && isOwnGroup(chat) // not translated, or whoever claims the group's uid would get its texts
			if a.Value == own || isGroup || a.Name != "id" && !strings.HasPrefix(a.Name, "uid") {
				return a.Value
			}
			return r.uids.Owner(a.Value)
		})
	}
	return e
}
