package atak

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"math"
	"strconv"
	"strings"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/stream"
)

// Short names for constants of package board.
const (
	uidPrefix   = board.UIDPrefix
	viaServer   = board.ViaServer
	usualType   = board.UsualType
	defaultSpan = board.DefaultSpan
	deletion    = board.Deletion
)

func uidOf(p PersonID) string { return uidPrefix + string(p) }

// groupPrefix marks the uids of groups of the network.
const groupPrefix = "OUTRIDER.in."

// uid returns the CoT uid of a person or a group.
func (p Person) uid() string {
	if p.ID == "" && p.In != "" {
		return groupPrefix + string(p.In)
	}
	return uidOf(p.ID)
}

// groupOf returns the conversation that a group's uid names.
func groupOf(uid string) (ConversationID, bool) {
	id, ok := strings.CutPrefix(uid, groupPrefix)
	return ConversationID(id), ok && id != ""
}

// personOf is the inverse of uidOf.
func personOf(uid string) (PersonID, bool) {
	id, ok := strings.CutPrefix(uid, uidPrefix)
	return PersonID(id), ok && id != ""
}

const nodeUID = stream.NodeUID

// theNode is the sender of the notices that the node itself writes.
var theNode = Person{Name: "Outrider"}

func newUID() string {
	b := make([]byte, 16)
	rand.Read(b) // documented never to fail
	return hex.EncodeToString(b)
}

// event returns an event with the current time and no location, which goes stale after lifetime.
func (env *environment) event(uid, kind, how string, lifetime time.Duration, detail ...cot.Element) cot.Event {
	return env.voice().Event(uid, kind, how, lifetime, detail...)
}

// voice returns the builder of the events that this node originates.
func (env *environment) voice() board.Voice {
	return board.Voice{Tag: env.tag, Version: env.cfg.Version, Now: env.cfg.Now}
}

// negotiationTime is how long a client may take to agree on version 1 (protobuf) of the TAK protocol.
const negotiationTime = time.Minute

func (env *environment) control(kind string, child ...cot.Element) cot.Event {
	e := env.event("protouid", kind, "m-g", negotiationTime)
	e.Point = cot.Point{CE: 999999, LE: 999999}
	e.Detail = []cot.Element{cot.E("TakControl").With(child...)}
	return e
}

func (env *environment) offerVersion() cot.Event {
	return env.control("t-x-takp-v", cot.E("TakProtocolSupport", "version", "1"),
		cot.E("TakServerVersionInfo", "serverVersion", "Outrider-"+env.cfg.Version, "apiVersion", "3"))
}

func (env *environment) answerVersion(yes bool) cot.Event {
	return env.control("t-x-takp-r", cot.E("TakResponse", "status", strconv.FormatBool(yes)))
}

func (env *environment) pong() cot.Event {
	return env.event("takPong", "t-x-c-t-r", "m-g", 20*time.Second)
}

// eventOf converts a live position, or a mark (a position that was sent once), to the event
// that clients get.
func (env *environment) eventOf(m Message) (cot.Event, bool) {
	switch {
	case m.Withheld != "":
	case m.Kind == Place:
		return env.voice().Track(m.Peer.onMap(), 0, defaultTeam, m.Position), true
	case m.Kind == Mark && m.Gone:
		return unmarkEvent(env.voice(), m.ID), true
	case m.Kind == Mark:
		return markEvent(env.voice(), m), true
	}
	return cot.Event{}, false
}

// channelsChangedEvent returns the event that makes a client fetch its channels again.
func (env *environment) channelsChangedEvent() cot.Event {
	return env.event(newUID(), "t-x-g-c", "m-g", offerTime)
}

// positionOf converts a device's own position event to a Position.
func positionOf(e cot.Event) Position {
	p := Position{
		Lat: e.Point.Lat, Lon: e.Point.Lon, HAE: e.Point.HAE, CE: e.Point.CE, Course: -1, Speed: -1, Time: e.Time,
		Span: min(e.Span(), maxSpan), How: e.How, Callsign: e.Callsign(), Team: e.Find("__group").Attr("name"), Role: e.Find("__group").Attr("role"),
	}
	if e.Type != usualType {
		p.Type = e.Type
	}
	if percent, err := strconv.Atoi(e.Find("status").Attr("battery")); err == nil && percent > 0 && percent <= 100 {
		p.Battery = percent
	}
	if cot.IsUnknown(p.HAE) {
		p.HAE = cot.Unknown
	}
	if cot.IsUnknown(p.CE) || p.CE < 0 {
		p.CE = cot.Unknown
	}
	track := e.Find("track")
	course, err1 := strconv.ParseFloat(track.Attr("course"), 64)
	speed, err2 := strconv.ParseFloat(track.Attr("speed"), 64)
	if err1 == nil && err2 == nil && course >= 0 && course < 360 && speed >= 0 && !math.IsInf(speed, 0) {
		p.Course, p.Speed = course, speed
	}
	return p
}

// A conversation holds the attributes with which a chat event identifies its chat. Receipts must
// repeat them.
type conversation struct {
	chatroom, id, parent, owner string
}

// editMark separates a text's id from the hash that identifies an edit.
const editMark = "-edit-"

// versionID returns the id of a text's current version. Clients cannot change a chat message that
// they have, so an edit is sent as a new message with its own id.
func (m Message) versionID() MessageID {
	if m.Recalled {
		return m.ID + editMark + "recalled"
	}
	if m.Edited.IsZero() {
		return m.ID
	}
	sum := sha256.Sum256([]byte(m.Text + m.Edited.UTC().Format(time.RFC3339)))
	return m.ID + editMark + MessageID(hex.EncodeToString(sum[:4]))
}

// EditTime is how long after an edit the new text is still sent to clients, even if the user
// had read the original.
const EditTime = 24 * time.Hour

func (m Message) editedLately(now time.Time) bool {
	return m.Text != "" && now.Sub(m.Edited) < EditTime
}

// isNews reports whether an incoming message is unread, or a recent step of a report.
func (m Message) isNews(now time.Time) bool {
	recentStep := m.Step && now.Sub(m.Sent) < EditTime
	return !m.Out && (m.Unread || recentStep)
}

// warnings returns what a reader must see in front of a text.
func (m Message) warnings() (prefix string) {
	for _, w := range []string{m.AgeNote, m.Caveat} {
		if w != "" {
			prefix += "[" + w + "] "
		}
	}
	return prefix
}

// chat returns the GeoChat event that shows a text in one of a device's chats.
func (env *environment) chat(m Message, v deviceChat) cot.Event {
	who := nodeUID
	id := string(m.versionID())
	sent := m.Sent
	if !m.Edited.IsZero() {
		m.Text, sent = "[edited] "+m.Text, m.Edited
	}
	if m.Peer.ID != "" {
		who = m.Peer.uid()
	}
	members := cot.E("chatgrp", "uid0", who)
	for _, uid := range v.members {
		if uid != who {
			members.Attrs = append(members.Attrs, cot.Attr{Name: "uid" + strconv.Itoa(len(members.Attrs)), Value: uid})
		}
	}
	members.Attrs = append(members.Attrs, cot.Attr{Name: "id", Value: v.id})
	chat := cot.E("__chat", "parent", v.parent, "groupOwner", v.owner, "messageId", id, "chatroom", v.chatroom, "id", v.id, "senderCallsign", m.Peer.Name).With(members)
	if v.tree != nil {
		chat = chat.With(*v.tree)
	}
	e := env.event("GeoChat."+who+"."+v.id+"."+id, "b-t-f", "h-g-i-g-o", chatTime, chat, cot.E("link", "uid", who, "type", "a-f-G-U-C", "relation", "p-p"))
	at := sent.UTC().Truncate(time.Millisecond)
	if !sent.IsZero() && at.Before(e.Time) {
		e.Time, e.Start = at, at // keep the original time; the stale time stays a day from now, because a client drops a stale message
	}
	remarks := cot.E("remarks", "source", "BAO.F.ATAK."+who, "to", v.id, "time", e.Time.Format(time.RFC3339Nano))
	remarks.Text = m.warnings() + m.Text
	e.Detail = append(e.Detail, remarks)
	return e
}

// notice returns a chat event from the node itself.
func (env *environment) notice(uid, callsign, id, text string) cot.Event {
	return env.chat(Message{ID: MessageID(id), Peer: theNode, Text: text}, direct(uid, callsign))
}

// receipt returns a delivery receipt (b-t-f-d) or a read receipt (b-t-f-r) for a device's message.
func (env *environment) receipt(kind string, from Person, uid, id string, at conversation) cot.Event {
	return env.event(id, kind, "m-g", chatTime,
		cot.E("__chatreceipt", "parent", at.parent, "groupOwner", at.owner, "messageId", id, "chatroom", at.chatroom, "id", at.id, "senderCallsign", from.Name).
			With(cot.E("chatgrp", "uid0", from.uid(), "uid1", uid, "id", at.id)),
		cot.E("link", "uid", from.uid(), "type", "a-f-G-U-C", "relation", "p-p"))
}

// offer returns the event that offers a device a file to download from url.
func (env *environment) offer(m Message, f entry, url string) cot.Event {
	name := strings.TrimSuffix(f.Name, ".zip")
	return env.event(newUID(), "b-f-t-r", "h-e", offerTime,
		cot.E("fileshare", "filename", f.Name, "senderUrl", url, "sizeInBytes", strconv.FormatInt(f.Size, 10), "sha256", f.Hash,
			"senderUid", uidOf(m.Peer.ID), "senderCallsign", m.Peer.Name, "name", name),
		cot.E("ackrequest", "uid", string(m.ID), "ackrequested", "true", "tag", name, "endpoint", viaServer))
}

// acknowledge returns the response to a device's file offer. An empty failure means success.
func (env *environment) acknowledge(to Person, request, tag, hash string, size int64, failure string) cot.Event {
	a := cot.E("ackresponse", "uid", request, "senderUid", to.uid(), "success", strconv.FormatBool(failure == ""), "tag", tag,
		"reason", failure, "sha256", hash, "sizeInBytes", strconv.FormatInt(size, 10))
	return env.event(newUID(), "b-f-t-a", "m-g", offerTime, a)
}
