package feed

import (
	"context"
	"errors"

	"outrider/atak/cot"
	"outrider/atak/internal/hq"
	"outrider/mesh/wake"
)

// An emergencyGroup is a Group whose user can list the stored emergencies.
type emergencyGroup interface {
	EmergencyHost(ctx context.Context, feed string) (hq.EmergencyHost, error)
	WatchEmergencies() *wake.Signal
}

// Leave prepares a running server feed for its removal: both sides are told that they get no more
// news of each other's emergencies. The caller then ends Run.
func (f *Feed) Leave(ctx context.Context) {
	if em := f.running.Swap(nil); em != nil {
		em.Leave(ctx)
	}
}

// newEmergencies returns the part of a server feed that carries emergencies as state. It stays idle
// for a Group that cannot list them, whose alerts the outlet repeats from memory.
func (o *outlet) newEmergencies() *hq.Emergencies {
	c := hq.EmergencyConfig{
		Open:    func(context.Context) (hq.EmergencyHost, error) { return nil, errors.ErrUnsupported },
		Changed: new(wake.Signal).Next, Now: o.now, Server: "hq",
		Import: func(e cot.Event) { o.carry(job{Event: e, size: len(e.XML())}) },
	}
	if group, ok := o.group.(emergencyGroup); ok {
		c.Open = func(ctx context.Context) (hq.EmergencyHost, error) { return group.EmergencyHost(ctx, o.Name) }
		c.Changed = group.WatchEmergencies().Next
	}
	if o.Connection == nil { // other nodes import as users whom no policy names
		c.Server = o.serverName() // feeds of one name at two nodes may have different servers
		c.IsImported = o.isRaisedAtServer
	}
	return hq.NewEmergencies(c)
}
