package page

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"

	"outrider/mesh/identity"
	"outrider/node/mdns"
	"outrider/node/pageca"
	"outrider/store/keep"
)

// A port is one of the two where the page is served with TLS.
type port int

const (
	first  port = iota // that of page.listen
	second             // the next one
)

// quietHours is how long a node runs without any device that needs the
// network's authority before it lets go of it.
const quietHours = 30 * 24

// authorities are who vouches for the page: this node's own key, and beside it
// the one that all nodes of the network share, where devices still need it or
// an admin wants it.
type authorities struct {
	d     Deps
	names func() pageca.Names

	mu     sync.Mutex
	rec    record
	own    *pageca.Keeper
	shared *pageca.Keeper
	of     uint32 // generation of shared
	needed bool   // since the last hour
}

// load reads the record. A node without one is from before nodes had keys of
// their own: its devices know the network's authority.
func (a *authorities) load() {
	path := filepath.Join(a.d.Folder, FileName)
	raw, _, err := keep.Read(path, Check, a.d.Shelf)
	if err == nil {
		a.rec, err = openRecord(raw, a.d.Key)
	}
	switch {
	case err == nil:
		return
	case errors.Is(err, fs.ErrNotExist):
		a.rec = newRecord()
		if _, secret, ok := a.d.Network(); ok {
			a.rec.Before, a.rec.Shared, a.rec.Generation = true, sharedKept, secret.Generation
		}
	default:
		a.d.Log.Warn("the key of the web app's certificate is lost, and a new one is made: devices install it again (outrider web --ca-for 15m)", "err", err)
		a.rec = newRecord()
	}
	if err := a.save(a.rec); err != nil {
		a.d.Log.Warn("the key of the web app's certificate cannot be written, and will be another after the next start", "err", err)
	}
}

// save writes a record, and holds to it once it is written.
func (a *authorities) save(r record) error {
	raw, err := r.seal(a.d.Key)
	if err == nil {
		err = keep.Write(filepath.Join(a.d.Folder, FileName), raw)
	}
	if err != nil {
		return fmt.Errorf("page: write %s: %w", FileName, err)
	}
	a.rec = r
	return nil
}

// sharing reports whether the page answers under the network's authority. Who
// was revoked knows the key of former generations: where it is only kept for
// devices that have it, it ends with its generation.
func (a *authorities) sharing() bool {
	_, secret, ok := a.d.Network()
	return ok && (a.rec.Shared == sharedAsked || a.rec.Shared == sharedKept && a.rec.Generation == secret.Generation)
}

// sharedPort is where it does so.
func (a *authorities) sharedPort() port {
	if a.rec.Before {
		return first
	}
	return second
}

// at returns who vouches for a port.
func (a *authorities) at(p port) (*pageca.Keeper, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sharing() && p == a.sharedPort() {
		return a.sharedKeeper()
	}
	return a.ownKeeper()
}

func (a *authorities) ownKeeper() (k *pageca.Keeper, err error) {
	if a.own == nil {
		ca, err := pageca.NewOwn([32]byte(a.rec.Seed), ownName(a.d.ID()), a.scope())
		if err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
		if a.own, err = pageca.NewKeeper(ca, a.names, a.d.Now, a.d.Log); err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
	}
	return a.own, nil
}

// sharedKeeper follows the network's secret: a new generation brings a new
// authority.
func (a *authorities) sharedKeeper() (*pageca.Keeper, error) {
	id, secret, ok := a.d.Network()
	if !ok {
		return nil, errNoNetwork
	}
	if a.shared == nil || a.of != secret.Generation {
		ca, err := pageca.New(secret.PageCASeed(), fmt.Sprintf("%s-%d", id.Short(), secret.Generation))
		if err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
		k, err := pageca.NewKeeper(ca, a.names, a.d.Now, a.d.Log)
		if err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
		a.shared, a.of = k, secret.Generation
	}
	return a.shared, nil
}

// scope is what this node's authority may vouch for beside private addresses:
// the names it can have on the LAN, and what the page's settings name.
func (a *authorities) scope() (s pageca.Scope) {
	s.Names = mdns.Names(wantedName(a.d.Settings, a.d.ID()))
	named := slices.Clone(a.d.Settings.Page.AllowedHosts)
	for _, l := range a.d.Settings.Page.Listeners() {
		named = append(named, l.Addr.Addr().String())
	}
	for _, n := range named {
		ip, err := netip.ParseAddr(n)
		switch {
		case err != nil:
			s.Names = append(s.Names, n)
		case !ip.IsUnspecified() && !ip.Unmap().IsLoopback():
			ip = ip.Unmap().WithZone("")
			s.Nets = append(s.Nets, netip.PrefixFrom(ip, ip.BitLen()))
		}
	}
	return s
}

// need notes that somebody logged in uses a device that knows the network's
// authority only, as far as can be told, and reports whether it is one.
func (a *authorities) need(p port) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rec.Shared != sharedKept || p != a.sharedPort() || !a.sharing() {
		return false
	}
	a.needed = true
	return true
}

// hour counts an hour of running, and lets go of the network's authority when
// no device has needed it for long.
func (a *authorities) hour() {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, needed := a.rec, a.needed
	a.needed = false
	if r.Shared != sharedKept {
		return
	}
	r.Quiet++
	if needed {
		r.Quiet = 0
	}
	if r.Quiet >= quietHours || !a.sharing() {
		r.Shared, r.Quiet = sharedOff, 0
		a.d.Log.Info("the web app now uses only this node's CA: no device needs the network CA any more")
	}
	if r.Shared == a.rec.Shared && r.Quiet == a.rec.Quiet {
		return
	}
	if err := a.save(r); err != nil {
		a.d.Log.Warn("cannot record whether devices need the network CA", "err", err)
	}
}

// share begins or ends the use of the network's authority, as an admin says.
func (a *authorities) share(on bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.rec
	r.Shared, r.Quiet = sharedOff, 0
	if on {
		r.Shared = sharedAsked
	}
	return a.save(r)
}

// two reports whether the second port is in use. Where it once had this node's
// authority, devices have that address, so it stays.
func (a *authorities) two() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rec.Before || a.rec.Shared == sharedAsked
}

// state tells where both authorities answer; shared is nil when the network's is
// not in use.
func (a *authorities) state() (own, shared *pageca.Keeper, ownPort port, kept bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if own, err = a.ownKeeper(); err != nil || !a.sharing() {
		return own, nil, first, false, err
	}
	shared, err = a.sharedKeeper()
	return own, shared, second - a.sharedPort(), a.rec.Shared == sharedKept, err
}

// labelSeal makes the key for the record from that of the node.
const labelSeal = identity.LabelPageSeal
