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

// conference fills in r for the start of a conference call, an invitation to it, or its end.
// These are separate messages, possibly from different senders, so they refer to the start by
// an id derived from the conference's id. The secret for joining is not archived.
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
	case m.ID() == e.Call.ID: // otherwise the sender is claiming another user's conference
		r.MessageID = start
	}
	return r
}
