package feed

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"outrider/atak/cot"
	"outrider/atak/internal/hq"
	"outrider/atak/stream"
	"outrider/offline/inflight"
)

// A gatewayGroup is a Group whose user can run an hq.Gateway.
type gatewayGroup interface {
	// Attach passes the user's direct messages and the positions to g, until the Group is closed.
	Attach(g *hq.Gateway)
	Host(context.Context) (hq.Host, error)
}

// Status describes a feed that has a Connection.
type Status struct {
	Connected  bool
	Pin, Fault string
	// Members are the users whose policy names the gateway user, and Online those whom this feed
	// has connected to the server. Waiting counts unconfirmed texts and files.
	Members, Online, Contacts, Waiting int
	// Answers means that the server has accepted the connection. Connected needs more: that it has
	// forwarded an event lately.
	Answers bool
}

// Status returns the state of a feed that has a Connection.
func (f *Feed) Status() Status {
	var s hq.Status
	if g := f.people.Load(); g != nil {
		s = g.Status()
	}
	pin, _ := f.pin() // an error is the feed's fault
	fault := cmp.Or(f.Fault(), s.Fault)
	if fault == "" && !s.Answers {
		fault = "the server has not answered yet"
	}
	return Status{s.Connected, pin, fault, s.Members, s.Online, s.Contacts, s.Waiting, s.Answers}
}

// newGateway returns the part of a feed that carries contacts, or nil unless the feed has a Connection.
func (o *outlet) newGateway() *hq.Gateway {
	user, ok := o.group.(gatewayGroup)
	if o.Connection == nil || !ok {
		return nil
	}
	files := o.atPort(o.Connection.FilesPort)
	g := hq.New(hq.Config{
		Open: user.Host, Dial: o.dial, FilesAddress: files, Losses: o.Losses, Cancelled: o.emergencies.HearArchived,
		DialFiles: func(ctx context.Context) (net.Conn, error) {
			return o.dialAt(ctx, net.Dialer{Control: inflight.StartSmall}, files)
		},
		Room: func(ctx context.Context) string {
			id, _, _ := o.group.Look(ctx) // the feed reports the error
			return id
		},
	})
	user.Attach(g)
	return g
}

// export queues one of the group's events for the server, unless another gateway does. A
// repetition is not worth keeping for later.
func (o *outlet) export(j job, isRepetition bool) {
	g := o.people.Load()
	if g == nil {
		o.queue(j)
		return
	}
	b := hq.Broadcast{Track: isRepetition || stream.IsPosition(&j.Event), Size: j.size, Forward: func() { o.queue(j) }}
	if j.Type == chatType { // a repeated object changes nothing at the server
		b.Key = j.UID
	}
	g.Relay(b)
}

// fromServer imports an event from the server, unless another gateway does.
func (o *outlet) fromServer(ctx context.Context, j job) {
	g := o.people.Load()
	j.Detail = slices.DeleteFunc(j.Detail, func(d cot.Element) bool { return d.Name == hq.ContactMark })
	j.Event = o.emergencies.Hear(j.Event)
	if g != nil {
		g.Hear(ctx, j.Event)
		if strings.HasPrefix(subjectUID(&j.Event), ourUID) || kindOf(&j.Event) == stream.File {
			return // the server reports members' disconnections, and each member gets a file that is for all
		}
		if hq.IsContact(&j.Event) {
			j.Detail = append(slices.Clip(j.Detail), cot.E(hq.ContactMark))
		}
	}
	if !o.admit(&j) {
		return
	}
	o.noteImported(&j)
	o.show(j)
	if g == nil {
		o.carry(j)
		return
	}
	g.Relay(hq.Broadcast{Key: fmt.Sprint(versionOf(&j.Event), j.Time.UnixMilli()), Track: stream.IsPosition(&j.Event), Size: j.size, Forward: func() { o.carry(j) }})
}
