package epochs

import (
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/mesh/wake"
	"outrider/node/chat/history"
	"outrider/node/internal/base/paths"
)

// PathIn returns the path of the messages in an epoch.
func (ep *Epochs) PathIn(e envelope.EpochID) paths.Path { return ep.Cfg.PathTo(ep.Destinations(e)...) }

// PathToMember returns the path to one member of an epoch.
func (ep *Epochs) PathToMember(e envelope.EpochID, slot int) paths.Path {
	info, _ := ep.Ring.Info(e)
	if slot >= len(info.Members) {
		return ep.Cfg.PathTo(paths.Reader{})
	}
	return ep.Cfg.PathTo(ep.destinationsAmong(info.Members[slot : slot+1])...)
}

// destinationsFor is how long the destinations of an epoch are kept while the roster stays the same.
const destinationsFor = time.Minute

// A destinationCache saves looking up every member of a room for each of its messages.
type destinationCache struct {
	byEpoch map[envelope.EpochID][]paths.Reader
	until   time.Duration   // by Clock.Elapsed
	roster  <-chan struct{} // closed when the roster changes
}

// Destinations describes the readers of an epoch's messages. The caller must not change the result.
func (ep *Epochs) Destinations(e envelope.EpochID) []paths.Reader {
	c, now := &ep.destinations, ep.Cfg.Clock.Elapsed()
	if now >= c.until || wake.Fired(c.roster) {
		*c = destinationCache{map[envelope.EpochID][]paths.Reader{}, now + destinationsFor, ep.Cfg.Roster.Changed()}
	}
	if readers, found := c.byEpoch[e]; found {
		return readers
	}
	info, held := ep.Ring.Info(e)
	if !held {
		return []paths.Reader{{}}
	}
	c.byEpoch[e] = slices.Clip(ep.destinationsAmong(info.Members))
	return c.byEpoch[e]
}

// destinationsAmong describes the members other than this device. It places them as Readers does,
// since that decides which channels the mesh spares.
func (ep *Epochs) destinationsAmong(members []envelope.Member) (readers []paths.Reader) {
	archives := 0
	for _, m := range members {
		if m.Device == ep.Device || ep.arch.isPlaceholder(m) {
			continue
		}
		if m.Flags&envelope.MemberCompliance != 0 {
			archives++
		}
		d, _ := ep.Cfg.Roster.Device(m.Device)
		d.User = m.User
		r := ep.Cfg.ReaderAt(d)
		var home identity.NodeID
		if len(r.Nodes) == 0 && ep.recs.Read(history.RecHome+m.Device.String(), &home) {
			r.Nodes = []identity.NodeID{home}
		}
		readers = append(readers, r)
	}
	if archives > 1 { // such mail has no routing hint, like mail for an unknown node
		readers = append(readers, paths.Reader{})
	}
	return readers
}
