package hq

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strconv"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/stream"
)

// CoT types.
const (
	typeChat      = "b-t-f"
	typeDelivered = "b-t-f-d"
	typeRead      = "b-t-f-r"
	typeOffer     = "b-f-t-r"
	typeAck       = "b-f-t-a"
)

// ContactMark names the element that marks an imported track as the position of a contact.
const ContactMark = "__contact"

const (
	eventLife  = 24 * time.Hour
	timeLayout = "2006-01-02T15:04:05.000Z"
)

// A party is the sender or recipient of an event.
type party struct{ UID, Callsign string }

// dest addresses an event by callsign, as ATAK does.
func dest(to party) cot.Element { return cot.E("marti").With(cot.E("dest", "callsign", to.Callsign)) }

func chatDetail(element string, from, to party, id string) []cot.Element {
	return []cot.Element{
		cot.E(element, "parent", "RootContactGroup", "groupOwner", "false", "messageId", id, "chatroom", to.Callsign, "id", to.UID, "senderCallsign", from.Callsign).
			With(cot.E("chatgrp", "uid0", from.UID, "uid1", to.UID, "id", to.UID)),
		cot.E("link", "uid", from.UID, "type", board.UsualType, "relation", "p-p"),
		dest(to),
	}
}

func chatEvent(from, to party, id, text string, sent time.Time) cot.Event {
	remarks := cot.E("remarks", "source", "BAO.F.ATAK."+from.UID, "to", to.UID, "time", sent.UTC().Format(timeLayout))
	remarks.Text = text
	e := stream.Now("GeoChat."+from.UID+"."+to.UID+"."+id, typeChat, eventLife, append(chatDetail("__chat", from, to, id), remarks)...)
	e.How = "h-g-i-g-o"
	return e
}

func receiptEvent(kind string, from, to party, id string) cot.Event {
	return stream.Now(id, kind, eventLife, chatDetail("__chatreceipt", from, to, id)...)
}

// A share describes a file on the server.
type share struct {
	Name, Hash string
	Size       int64
	url        string
}

func offerEvent(from, to party, id string, f share) cot.Event {
	return stream.Now(id, typeOffer, time.Minute,
		cot.E("fileshare", "filename", f.Name, "senderUrl", f.url, "sizeInBytes", strconv.FormatInt(f.Size, 10), "sha256", f.Hash,
			"senderUid", from.UID, "senderCallsign", from.Callsign, "name", f.Name),
		cot.E("ackrequest", "uid", id, "ackrequested", "true", "tag", f.Name), dest(to))
}

// ackEvent answers an offer. An empty failure means success.
func ackEvent(from, to party, id string, f share, failure string) cot.Event {
	return stream.Now(rand.Text(), typeAck, time.Minute,
		cot.E("ackresponse", "uid", id, "senderUid", from.UID, "success", strconv.FormatBool(failure == ""), "tag", f.Name,
			"reason", failure, "sha256", f.Hash, "sizeInBytes", strconv.FormatInt(f.Size, 10)), dest(to))
}

// presenceEvent makes a member a contact of the server's clients. Without a recent track it has no
// location, and is backdated so that any later position replaces it.
func presenceEvent(who party, track cot.Event) cot.Event {
	e := track
	if time.Since(track.Stale) > staleTrackTime {
		e = stream.Now(who.UID, board.UsualType, 3*presenceInterval)
		e.How = "h-g-i-g-o"
		e.Time = cmp.Or(track.Time, e.Time.Add(-eventLife)).Add(time.Millisecond)
	}
	e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == "contact" || d.Name == "uid" || d.Name == "remarks" })
	e.Detail = append(e.Detail, cot.E("contact", "callsign", who.Callsign, "endpoint", board.ViaServer), cot.E("uid", "Droid", who.Callsign))
	// taky routes to a connection only after a position with both of these elements.
	for _, required := range []cot.Element{cot.E("__group", "name", "Cyan", "role", "Team Member"), cot.E("takv", "platform", "Outrider")} {
		if e.Find(required.Name) == nil {
			e.Detail = append(e.Detail, required)
		}
	}
	if own := track.Callsign(); own != "" && own != who.Callsign {
		e.Detail = append(e.Detail, cot.Element{Name: "remarks", Text: own})
	}
	return e
}

// authorOf returns the sender that a chat or an offer claims.
func authorOf(e *cot.Event) party {
	if file := e.Find("fileshare"); e.Type == typeOffer {
		return party{file.Attr("senderUid"), file.Attr("senderCallsign")}
	}
	chat := e.Find("__chat")
	return party{cmp.Or(e.Find("link").Attr("uid"), chat.Child("chatgrp").Attr("uid0")), chat.Attr("senderCallsign")}
}

// messageID returns the id that the receipts for a chat or an offer repeat.
func messageID(e *cot.Event) string {
	return cmp.Or(e.Find("__chat").Attr("messageId"), e.Find("ackrequest").Attr("uid"), e.UID)
}

// eventKey identifies a chat, offer or receipt for a member at all gateways. Other events have none.
func eventKey(e *cot.Event, member string) string {
	switch e.Type {
	case typeChat, typeOffer:
		return digest(authorOf(e).UID, member, messageID(e))
	case typeDelivered, typeRead, typeAck:
		r := receiptOf(e)
		return digest(r.id, r.kind)
	}
	return ""
}

// textFor returns the text of a chat that is meant for a member, or "". A text in a team or group
// begins with that chat's title. The <dest> element is no help, because TAK Server removes it.
func textFor(e *cot.Event, to party) string {
	chat, remarks := e.Find("__chat"), e.Find("remarks")
	id, title, members := chat.Attr("id"), chat.Attr("chatroom"), chat.Child("chatgrp")
	switch {
	case remarks == nil || remarks.Text == "" || id == stream.Everyone:
	case id == to.UID || title == to.Callsign:
		return remarks.Text
	case members != nil && slices.ContainsFunc(members.Attrs, func(a cot.Attr) bool { return a.Value == to.UID }):
		return "(" + Label(title) + ") " + remarks.Text
	}
	return ""
}

// A receipt is a contact's answer to a text or an offer.
type receipt struct {
	id   string
	kind string // typeDelivered, typeRead, or typeAck for a failed download
}

func receiptOf(e *cot.Event) receipt {
	ack := e.Find("ackresponse")
	switch {
	case e.Type != typeAck:
		return receipt{cmp.Or(e.Find("__chatreceipt").Attr("messageId"), e.UID), e.Type}
	case ack.Attr("success") == "true":
		return receipt{ack.Attr("uid"), typeRead}
	}
	return receipt{ack.Attr("uid"), typeAck}
}
