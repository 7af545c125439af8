package roster

import (
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
)

// maxLoggedChanges bounds a changeLog. A reader that is further behind reads all users again.
const maxLoggedChanges = 1024

// A changeLog records which users each change of the roster affects, so that a view of all users
// need not be rebuilt for one of them. The zero value is ready, and it is safe for concurrent use.
type changeLog struct {
	mu    sync.Mutex
	base  uint64            // revision of the last change that may have affected everybody
	users []identity.UserID // users[i] changed in revision base+i+1
	clock clockReading      // at the last call of since
}

// A clockReading is all that Certificate.CheckTime takes from a clock. Certificates begin and end
// on whole minutes, so none does while the reading stays the same.
type clockReading struct {
	now, highest int64 // in Unix minutes
	trusted      bool
}

func readClock(c identity.Clock) clockReading {
	reading := clockReading{now: c.Now().Unix() / 60, trusted: c.Trusted()}
	if signed, ok := c.(interface{ Highest() time.Time }); ok {
		reading.highest = signed.Highest().Unix() / 60
	}
	return reading
}

// addObject records that o was added or replaced.
func (l *changeLog) addObject(o *object) {
	switch o.Kind {
	case KindNode, KindDelegate: // no user or device depends on their arrival
	case KindUser, KindDevice:
		l.addUser(o.cert.UserID())
	case KindProfile, KindPrekey, KindLastResort:
		l.addUser(o.holder)
	default:
		l.addEverybody()
	}
}

func (l *changeLog) addUser(id identity.UserID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users = append(l.users, id)
	if len(l.users) > maxLoggedChanges {
		l.restart()
	}
}

func (l *changeLog) addEverybody() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.restart()
}

// restart outdates all revisions so far. The caller holds l.mu.
func (l *changeLog) restart() {
	l.base += uint64(len(l.users)) + 1
	l.users = nil
}

func (l *changeLog) since(revision uint64, clock identity.Clock) (users []identity.UserID, current uint64, all bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reading := readClock(clock); reading != l.clock || l.base == 0 {
		l.clock = reading
		l.restart()
	}
	current = l.base + uint64(len(l.users))
	if revision < l.base || revision > current {
		return nil, current, true
	}
	if revision == current {
		return nil, current, false
	}
	users = slices.SortedFunc(slices.Values(l.users[revision-l.base:]), identity.UserID.Compare)
	return slices.Compact(users), current, false
}

// ChangedUsers returns the users for whom User or Devices may answer differently than at an earlier
// revision, and the current revision. If all is true, that may be so for anybody: at revision 0,
// after a revocation, and in each new minute. Call it before reading the users.
func (r *register) ChangedUsers(revision uint64) (users []identity.UserID, current uint64, all bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.changes.since(revision, r.clock)
}
