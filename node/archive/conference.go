package archive

import (
	"encoding/hex"
	"time"

	"outrider/media/conference"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// conference writes one step of a conference: its start, an invitation, or its end. They are
// messages of their own, of several authors, and find their start by the conference's id.
// The secret that lets one join stays out.
func (s Recorder) conference(r *compliance.Record, e chat.ArchiveEntry) *compliance.Record {
	c := e.Call.Conference
	start := compliance.StartID(hex.EncodeToString(e.Call.ID[:]))
	r.Call = &compliance.Call{Status: int(min(e.Call.Status, content.CallCancelled)), Version: 2, VersionCheck: true}
	if e.Call.Status != content.CallStarting {
		r.Call.StartMsgID, r.Call.Duration = start, new(int64(e.Call.Duration/time.Second))
		return r
	}
	setAddress(r.Call, e.Call.Address)
	m := conference.Meeting{Host: e.From.ID, Broadcast: c.Broadcast}
	copy(m.Secret[:], c.Secret)
	r.Call.Participants = []string{compliance.ParticipantHash(s.Network, e.From.Name)}
	if e.Group.Kind == identity.Direct {
		r.Call.Participants = append(r.Call.Participants, compliance.ParticipantHash(s.Network, e.To.Name))
	} else {
		m.Room = e.Group
	}
	switch {
	case c.Invite:
		r.Call.StartMsgID, r.Call.InviteMsgID = start, start
	case m.ID() == e.Call.ID: // else somebody claims another's start
		r.MessageID = start
	}
	return r
}
