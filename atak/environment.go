package atak

import (
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"outrider/atak/stream"
	"outrider/mesh/wake"
)

// An environment is what all sessions and clients of a server share: its settings and its
// counters. It also composes the events that the server sends in its own name.
type environment struct {
	cfg    Config
	log    *slog.Logger
	tag    string                // the node's attribute in _flow-tags_; an event that has it has passed through here
	gates  atomic.Pointer[gates] // nil without feeds
	losses stream.Losses
	access wake.Signal // a feed may have gained or lost the use of its group

	preparing chan struct{} // held while a file is copied and checked for a device, to limit the temporary space

	statusMu sync.Mutex  // no other lock is taken under it
	addrs    [2]net.Addr // stream, https
	stats    Stats
}

func (env *environment) listeningAt(events, https net.Addr) {
	env.statusMu.Lock()
	defer env.statusMu.Unlock()
	env.addrs = [2]net.Addr{events, https}
}

func (env *environment) listenAddrs() (events, https net.Addr) {
	env.statusMu.Lock()
	defer env.statusMu.Unlock()
	return env.addrs[0], env.addrs[1]
}

func (env *environment) note(count func(*Stats)) {
	env.statusMu.Lock()
	defer env.statusMu.Unlock()
	count(&env.stats)
}

func (env *environment) counts() Stats {
	env.statusMu.Lock()
	defer env.statusMu.Unlock()
	return env.stats
}

func (env *environment) lose(kind stream.Kind, reason stream.Reason) { env.losses.Add(kind, reason, 1) }
