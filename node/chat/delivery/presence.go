package delivery

import (
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// recLastSeen + user: when a client of that user was last known to be active, in ms since 1970.
const recLastSeen = "lastseen/"

// lastSeenLife is how long that is kept: it must not outlast messages as a list of contacts.
const lastSeenLife = 7 * 24 * time.Hour

// Presence learns when people were last active from what they send anyway. It owns the recLastSeen records.
type Presence struct {
	history.Owner
	recs *history.Records
}

func (p *Presence) allowed(u identity.UserID) bool {
	return u != p.User && p.Cfg.Policies.Policy(p.User).NoLastSeen == "" && p.Cfg.Policies.Policy(u).NoLastSeen == ""
}

// LastSeen is zero if it is unknown, or if the policy of either user forbids it.
func (p *Presence) LastSeen(u identity.UserID) time.Time {
	if at := p.read(recLastSeen + u.String()); !at.IsZero() && p.allowed(u) {
		return at
	}
	return time.Time{}
}

// read ignores a time that is too old, or lies ahead because the clock was set back.
func (p *Presence) read(name string) time.Time {
	var ms int64
	if now := p.NowMS(); !p.recs.Read(name, &ms) || ms > now || now-ms > lastSeenLife.Milliseconds() {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// note takes the evidence in a message that has travelled for age. Positions, items and plain
// delivery receipts are none, because a node sends them with nobody near it.
func (p *Presence) note(o *Opening, m *envelope.Opened, age time.Duration) {
	ms := p.NowMS() - age.Milliseconds()
	switch m.Inner.Type {
	case content.TypeText, content.TypeFile, content.TypeEdit, content.TypeReaction, content.TypeAck:
	case content.TypeReceipt, content.TypeRead, content.TypeComplete, content.TypeTally:
		report, err := content.ParseClientReport(m.Inner.Body)
		if err != nil || report.Idle == 0 {
			return
		}
		ms -= int64(report.Idle-1) * time.Minute.Milliseconds()
	default:
		return
	}
	name := recLastSeen + m.User.String()
	if !p.allowed(m.User) || ms-max(p.read(name).UnixMilli(), o.seen[m.User]) < time.Minute.Milliseconds() {
		return
	}
	if o.seen == nil {
		o.seen = map[identity.UserID]int64{}
	}
	o.seen[m.User] = ms
	p.recs.Set(o.T, name, ms)
}

// Forget deletes the times that are no longer shown.
func (p *Presence) Forget() error {
	for name := range p.recs.Records(recLastSeen) {
		if p.read(name).IsZero() {
			if err := p.recs.PutRecord(name, nil); err != nil {
				return err
			}
		}
	}
	return nil
}
