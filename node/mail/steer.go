package mail

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat"
	"outrider/node/internal/status"
)

var _ chat.Helm = (*Post)(nil)

// Steer implements chat.Helm.
func (p *Post) Steer(ctx context.Context, root blob.Root, c steer.Change) error {
	if c.Radio != nil && p.d.Radios != nil {
		if err := p.d.Radios.Confirm(root, *c.Radio); err != nil {
			return err
		}
	}
	err := p.d.Agent.Steer(ctx, root, c)
	if errors.Is(err, steer.ErrFull) {
		return &chat.Plain{Text: err.Error(), Is: chat.ErrState}
	}
	p.d.Wake()
	return err
}

// Coming implements chat.Helm.
func (p *Post) Coming(ctx context.Context, d blob.Descriptor, from []identity.NodeID) chat.Course {
	t := p.d.Agent.Transfer(d.Root)
	c := chat.Course{Rule: t.Rule, Left: d.Length - min(t.Coming.Bytes, d.Length), Holding: t.Holding, Liars: t.Liars}
	past := p.outlook(ctx, t)
	ends := slices.Concat(from, t.Sources)
	c.Forecast = past.forecast(c.Left, t.Coming, ends)
	if past.stalled(t.Coming, ends) {
		c.Stalled = t.Coming.Idle
	}
	return c
}

// Going implements chat.Helm.
func (p *Post) Going(ctx context.Context, d blob.Descriptor, to [][]identity.NodeID) chat.Course {
	t := p.d.Agent.Transfer(d.Root)
	c := chat.Course{Rule: t.Rule, Holding: t.Holding}
	past, all := p.outlook(ctx, t), true
	var unlinked uint64 // the most that a reader without a link lacks
	for _, nodes := range to {
		flow := mesh.Flow{Idle: t.Coming.Idle}
		for _, f := range t.Going {
			if slices.Contains(nodes, f.Peer) && f.Bytes >= flow.Bytes {
				flow = f
			}
		}
		left := d.Length - min(flow.Bytes, d.Length)
		if c.Left = max(c.Left, left); left == 0 {
			continue
		}
		if !past.linked(nodes) {
			unlinked = max(unlinked, left)
		}
		if past.stalled(flow, nodes) {
			c.Stalled = max(c.Stalled, flow.Idle)
		}
		if f := past.forecast(left, flow, nodes); f == nil {
			all = false
		} else if c.Forecast == nil || f.In > c.Forecast.In {
			c.Forecast = f
		}
	}
	if !all {
		c.Forecast = nil
	}
	p.byRadio(&c, d.Root, unlinked)
	return c
}

// An outlook has the contacts of the last day that a file could have used.
type outlook struct {
	now      time.Time
	rule     steer.Rule
	unknown  bool // the agent has no bundle that names the file
	contacts map[identity.NodeID][]status.Contact
	channels []mesh.ChannelStatus
}

// usualRates are the bytes of files a second that a class of link is good for, until
// one was measured.
var usualRates = map[string]uint64{cla.Radio.String(): 7_000, cla.WiFi.String(): 28_000, cla.LAN.String(): 10_000_000}

func (p *Post) outlook(ctx context.Context, t mesh.Transfer) outlook {
	o := outlook{now: p.d.Now(), rule: t.Rule, unknown: t.Coming.Peer.IsZero(), contacts: map[identity.NodeID][]status.Contact{}, channels: p.d.Agent.Channels()}
	list, _ := p.d.Contacts(ctx) // without them there is no forecast
	for _, k := range list {
		medium := steer.Radio
		if k.Class == cla.LAN.String() {
			medium = steer.Cable
		}
		if t.Rule.Way.Takes(medium) && !o.onPacketRadio(k) && !slices.Contains(t.Holding, k.Peer) && !slices.Contains(t.Liars, k.Peer) {
			o.contacts[k.Peer] = append(o.contacts[k.Peer], k)
		}
	}
	return o
}

// rate estimates the bytes of files per second in a contact. On a channel that is the
// airtime which other traffic leaves, less losses and a quarter for frames and pauses.
func (o outlook) rate(k status.Contact) uint64 {
	for _, c := range o.channels {
		if !c.Packet && k.Class == cla.Radio.String() && slices.Contains(c.Neighbours, k.Peer) {
			spare := min(100-c.LoadPercent+c.LoadByKind["files"]+c.LoadByKind["overhead"], 100)
			return max(c.RateBps/8*uint64(max(spare, 10)*(100-c.LossPercent))*3/4/(100*100), 1)
		}
	}
	return usualRates[k.Class]
}

// How long the other end may be in contact without progress before a file counts as stalled.
const (
	stallOnLAN   = 10 * time.Second
	stallOnRadio = time.Minute
)

// stalled reports whether a file has not moved although it could have.
func (o outlook) stalled(flow mesh.Flow, ends []identity.NodeID) bool {
	if o.rule.State != steer.Going || !o.rule.Hours.Open(steer.Minute(o.now)) {
		return false
	}
	since := o.now.Add(-flow.Idle)
	for _, id := range ends {
		var unused time.Duration
		for _, k := range o.contacts[id] {
			end, patience := cmp.Or(k.End, o.now), stallOnRadio
			if k.Class == cla.LAN.String() {
				patience = stallOnLAN
			}
			unused += max(0, min(end.Sub(k.Start), end.Sub(since)))
			if unused > patience && end.After(since) {
				return true
			}
		}
	}
	return false
}

// forecast returns nil unless the file moves, or waits only for a contact or for its hours.
func (o outlook) forecast(left uint64, flow mesh.Flow, ends []identity.NodeID) *steer.Forecast {
	if o.rule.State != steer.Going || o.unknown || o.stalled(flow, ends) {
		return nil
	}
	c := steer.Case{Left: left + flow.Ahead, Rate: flow.Rate, Hours: o.rule.Hours}
	for _, id := range ends {
		for _, k := range o.contacts[id] {
			usual := o.rate(k)
			carried := max(k.TxBytes, k.RxBytes) / uint64(max(cmp.Or(k.End, o.now).Sub(k.Start)/time.Second, 1))
			if flow.Moving && !k.End.IsZero() && k.Class != cla.LAN.String() && carried < usual/10 {
				continue // a thin link is closed when it idles, which says nothing of a busy one
			}
			c.Contacts = append(c.Contacts, steer.Contact{Start: k.Start, End: k.End, Rate: max(usual, carried)})
		}
	}
	if flow.Moving { // also from the core or a stick, which are not among the contacts
		c.Contacts = append(c.Contacts, steer.Contact{Start: o.now})
	}
	if f, ok := c.Forecast(o.now); ok {
		return &f
	}
	return nil
}
