package console

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"outrider/node/api/listen"
	"outrider/node/api/wire"
)

// Failed logins lock the admin page, never the command line. Failures from one address lock out
// that address. Enough failures from other machines together lock out all other machines but
// not this one, so a remote attacker cannot keep the owner from logging in locally.
const (
	maxAddressFailures = 5
	maxRemoteFailures  = 25
	lockoutDuration    = time.Hour // counted from the last attempt that was let through
)

var errLockedOut = apiError(http.StatusForbidden, "admin_locked", "the admin page is locked after too many failed logins",
	"it ends after an hour, with a backup code, or on the node with: outrider admin locks --end")

// lockouts counts failed logins at the admin page by source address. It stays small: after
// maxRemoteFailures, other machines may try only with a backup code.
type lockouts struct {
	mu        sync.Mutex
	byAddress map[string]*loginFailures
}

// loginFailures counts the failed logins of one address.
type loginFailures struct {
	count int
	local bool // the address is loopback
	last  time.Time
}

// pruneAndCountRemote drops expired entries, and returns the number of failed logins from other
// machines. The caller holds l.mu.
func (l *lockouts) pruneAndCountRemote(now time.Time) (n int) {
	maps.DeleteFunc(l.byAddress, func(_ string, g *loginFailures) bool { return now.Sub(g.last) >= lockoutDuration })
	for _, g := range l.byAddress {
		if !g.local {
			n += g.count
		}
	}
	return n
}

// begin reports whether an address may try to log in. It counts the attempt as failed in
// advance, so that parallel attempts cannot exceed the limit; finish corrects the count. An
// attempt with a valid backup code is always allowed.
func (l *lockouts) begin(addr string, isLocal bool, now time.Time, hasBackupCode bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	remoteFailures := l.pruneAndCountRemote(now)
	g := cmp.Or(l.byAddress[addr], &loginFailures{local: isLocal})
	if !hasBackupCode && (g.count >= maxAddressFailures || !isLocal && remoteFailures >= maxRemoteFailures) {
		return false
	}
	if l.byAddress == nil {
		l.byAddress = map[string]*loginFailures{}
	}
	g.count++
	g.last = now
	l.byAddress[addr] = g
	return true
}

// finish takes back the failure that begin counted in advance, unless the credentials were
// wrong. A successful login clears all failures of its address.
func (l *lockouts) finish(from string, verdict listen.Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.byAddress[from]; g != nil && verdict != listen.Wrong {
		g.count--
		if g.count <= 0 || verdict == listen.Right {
			delete(l.byAddress, from)
		}
	}
}

func (l *lockouts) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.byAddress)
}

func (l *lockouts) list(now time.Time) wire.AdminLocks {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := wire.AdminLocks{Locks: []wire.AdminLock{}, Afar: l.pruneAndCountRemote(now) >= maxRemoteFailures}
	for _, from := range slices.Sorted(maps.Keys(l.byAddress)) {
		g := l.byAddress[from]
		out.Locks = append(out.Locks, wire.AdminLock{From: from, Attempts: g.count, Locked: g.count >= maxAddressFailures || out.Afar && !g.local})
	}
	return out
}
