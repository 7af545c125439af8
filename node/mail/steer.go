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
	"outrider/node/internal/admin/status"
	"outrider/node/internal/base/paths"
)

var _ chat.Helm = (*Post)(nil)

// Steer implements chat.Helm. It changes the transfer schedule of the file with the given root hash.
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

// Coming implements chat.Helm. It returns the progress and forecast of a download from the
// given nodes.
func (p *Post) Coming(ctx context.Context, d blob.Descriptor, from []identity.NodeID) chat.Course {
	t := p.d.Agent.Transfer(d.Root)
	c := chat.Course{Rule: t.Rule, Left: d.Length - min(t.Coming.Bytes, d.Length), Holding: t.Holding, Liars: t.Liars}
	history := p.outlook(ctx, t)
	sources := slices.Concat(from, t.Sources)
	c.Forecast = history.forecast(c.Left, t.Coming, sources)
	if history.stalled(t.Coming, sources) {
		c.Stalled = t.Coming.Idle
	}
	return c
}

// Going implements chat.Helm. It returns the progress and forecast of an upload, for the
// slowest recipient. recipientNodes lists the nodes of each recipient.
func (p *Post) Going(ctx context.Context, d blob.Descriptor, recipientNodes [][]identity.NodeID) chat.Course {
	t := p.d.Agent.Transfer(d.Root)
	c := chat.Course{Rule: t.Rule, Holding: t.Holding}
	history, allForecast := p.outlook(ctx, t), true
	var unlinked uint64 // the most bytes that a recipient without a link still lacks
	for _, nodes := range recipientNodes {
		flow := mesh.Flow{Idle: t.Coming.Idle}
		for _, f := range t.Going {
			if slices.Contains(nodes, f.Peer) && f.Bytes >= flow.Bytes {
				flow = f
			}
		}
		left := d.Length - min(flow.Bytes, d.Length)
		c.Left = max(c.Left, left)
		if left == 0 {
			continue
		}
		if !history.linked(nodes) && !history.reachedOverIP(nodes) {
			unlinked = max(unlinked, left)
		}
		if history.stalled(flow, nodes) {
			c.Stalled = max(c.Stalled, flow.Idle)
		}
		if f := history.forecast(left, flow, nodes); f == nil {
			allForecast = false
		} else if c.Forecast == nil || f.In > c.Forecast.In {
			c.Forecast = f
		}
	}
	if !allForecast {
		c.Forecast = nil
	}
	p.byRadio(&c, d.Root, unlinked)
	return c
}

// A transferOutlook forecasts a file transfer from the last day's contacts, the periods in
// which a neighbour was linked. It holds only the contacts that the transfer's schedule (rule)
// allows.
type transferOutlook struct {
	now      time.Time
	rule     steer.Rule
	unknown  bool // the agent has no bundle that names the file
	contacts map[identity.NodeID][]status.Contact
	paths    paths.Finder
}

// usualRates are the default file throughputs of the link classes, in bytes per second, used
// until a rate has been measured.
var usualRates = map[string]uint64{cla.Radio.String(): 7_000, cla.WiFi.String(): 28_000, cla.LAN.String(): 10_000_000}

func (p *Post) outlook(ctx context.Context, t mesh.Transfer) transferOutlook {
	o := transferOutlook{now: p.d.Now(), rule: t.Rule, unknown: t.Coming.Peer.IsZero(), contacts: map[identity.NodeID][]status.Contact{}, paths: p.finder()}
	list, _ := p.d.Contacts(ctx) // without them there is no forecast
	for _, k := range list {
		medium := steer.Radio
		if k.Class == cla.LAN.String() && o.radioRate(k.Peer) == 0 {
			medium = steer.Cable
		}
		if t.Rule.Way.Takes(medium) && !o.onPacketRadio(k) && !slices.Contains(t.Holding, k.Peer) && !slices.Contains(t.Liars, k.Peer) {
			o.contacts[k.Peer] = append(o.contacts[k.Peer], k)
		}
	}
	return o
}

// rate estimates the file throughput of a contact in bytes per second. On a broadcast channel,
// the estimate starts from the airtime that other traffic leaves free. It subtracts losses, and
// a quarter for framing and pauses.
func (o transferOutlook) rate(k status.Contact) uint64 {
	rateBps := o.radioRate(k.Peer)
	if c := o.pathTo(k.Peer).Channel; rateBps > 0 && c.RateBps == rateBps && !c.Packet && k.Class == cla.Radio.String() {
		spare := min(100-c.Load+c.FileLoad+c.OverheadLoad, 100)
		return max(c.RateBps/8*uint64(max(spare, 10)*(100-c.Loss))*3/4/(100*100), 1)
	}
	if rateBps > 0 && k.End.IsZero() { // a link may be slower than its class
		return max(min(usualRates[k.Class], rateBps/8), 1)
	}
	return usualRates[k.Class]
}

// How long the other end may be in contact without progress before a file counts as stalled.
const (
	stallOnLAN   = 10 * time.Second
	stallOnRadio = time.Minute
)

// stalled reports whether a transfer has made no progress although one of the peers was in contact.
func (o transferOutlook) stalled(flow mesh.Flow, peers []identity.NodeID) bool {
	if o.rule.State != steer.Going || !o.rule.Hours.Open(steer.Minute(o.now)) {
		return false
	}
	since := o.now.Add(-flow.Idle)
	for _, id := range peers {
		var unused time.Duration
		for _, k := range o.contacts[id] {
			end, limit := cmp.Or(k.End, o.now), stallOnRadio
			if k.Class == cla.LAN.String() {
				limit = stallOnLAN
			}
			unused += max(0, min(end.Sub(k.Start), end.Sub(since)))
			if unused > limit && end.After(since) {
				return true
			}
		}
	}
	return false
}

// forecast estimates when the remaining bytes will have been transferred. It returns nil unless
// the transfer is running, or is waiting only for a contact or its scheduled hours.
func (o transferOutlook) forecast(remaining uint64, flow mesh.Flow, peers []identity.NodeID) *steer.Forecast {
	if o.rule.State != steer.Going || o.unknown || o.stalled(flow, peers) {
		return nil
	}
	c := steer.Case{Left: remaining + flow.Ahead, Rate: flow.Rate, Hours: o.rule.Hours}
	for _, id := range peers {
		for _, k := range o.contacts[id] {
			usual := o.rate(k)
			carried := max(k.TxBytes, k.RxBytes) / uint64(max(cmp.Or(k.End, o.now).Sub(k.Start)/time.Second, 1))
			if flow.Moving && !k.End.IsZero() && k.Class != cla.LAN.String() && carried < usual/10 {
				continue // this slow link was closed for being idle, so its length says nothing about a busy one
			}
			c.Contacts = append(c.Contacts, steer.Contact{Start: k.Start, End: k.End, Rate: max(usual, carried)})
		}
	}
	if flow.Moving { // covers the core and USB drives too, which are not among the contacts
		c.Contacts = append(c.Contacts, steer.Contact{Start: o.now})
	}
	if f, ok := c.Forecast(o.now); ok {
		return &f
	}
	return nil
}
