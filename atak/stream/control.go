package stream

import (
	"crypto/rand"
	"io"
	"net"
	"strconv"
	"time"

	"outrider/atak/cot"
)

// Types of the events that belong to a connection and are never passed on.
const (
	TypePing    = "t-x-c-t"
	TypePong    = "t-x-c-t-r"
	TypeOffer   = "t-x-takp-v"
	TypeRequest = "t-x-takp-q"
	TypeAnswer  = "t-x-takp-r"
)

// Now returns an event with the current time and no location, which goes stale after lifetime.
func Now(uid, kind string, lifetime time.Duration, detail ...cot.Element) cot.Event {
	now := time.Now().UTC().Truncate(time.Millisecond)
	return cot.Event{UID: uid, Type: kind, How: "m-g", Time: now, Start: now, Stale: now.Add(lifetime), Point: cot.NoPoint, Detail: detail}
}

// Control returns an event for the negotiation of the protocol version.
func Control(kind string, child ...cot.Element) cot.Event {
	e := Now("protouid", kind, time.Minute, cot.E("TakControl").With(child...))
	e.Point = cot.Point{CE: 999999, LE: 999999}
	return e
}

// Offer returns a server's first event, which announces support for version 1.
func Offer(version string) *Packet {
	return Pack(Control(TypeOffer, cot.E("TakProtocolSupport", "version", "1"), cot.E("TakServerVersionInfo", "serverVersion", "Outrider-"+version, "apiVersion", "3")))
}

// Answer returns a server's answer to a ping or to a request for a version, and nil
// for every other event.
func Answer(e *cot.Event) *Packet {
	switch e.Type {
	case TypePing:
		return Pack(Now("takPong", TypePong, 20*time.Second))
	case TypeRequest:
		yes := e.Find("TakControl").Child("TakRequest").Attr("version") == "1"
		p := Pack(Control(TypeAnswer, cot.E("TakResponse", "status", strconv.FormatBool(yes))))
		p.switches = yes
		return p
	}
	return nil
}

// Everyone is the name of the broadcast chat that every client has.
const Everyone = "All Chat Rooms"

// Say returns a chat event for the broadcast chat.
func Say(uid, callsign, id, text string) cot.Event {
	e := Now("GeoChat."+uid+"."+Everyone+"."+id, "b-t-f", 24*time.Hour,
		cot.E("__chat", "parent", "RootContactGroup", "groupOwner", "false", "messageId", id, "chatroom", Everyone, "id", Everyone, "senderCallsign", callsign).
			With(cot.E("chatgrp", "uid0", uid, "uid1", Everyone, "id", Everyone)),
		cot.E("link", "uid", uid, "type", "a-f-G-U-C", "relation", "p-p"))
	remarks := cot.E("remarks", "source", "BAO.F.ATAK."+uid, "to", Everyone, "time", e.Time.Format(time.RFC3339Nano))
	remarks.Text = text
	e.How = "h-g-i-g-o"
	e.Detail = append(e.Detail, remarks)
	return e
}

// LastWord writes a notice to a connection that has no queue and is about to be closed. Closing
// with unread input would reset the connection and lose the notice, so it drains input for a
// second.
func LastWord(conn net.Conn, p *Packet) {
	if conn.SetDeadline(time.Now().Add(time.Second)) != nil {
		return
	}
	if _, err := conn.Write(p.document()); err == nil {
		_, _ = io.Copy(io.Discard, conn) // drain until the deadline
	}
}

// NodeUID is the uid under which the node sends its own notices.
const NodeUID = "OUTRIDER.node"

// Notice returns a chat message from the node that needs no knowledge of the client.
func Notice(text string) *Packet { return notice(rand.Text(), text) }

func notice(id, text string) *Packet { return Pack(Say(NodeUID, "Outrider", id, text)) }
