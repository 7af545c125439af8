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

// A port identifies one of the two ports on which the web app is served with TLS.
type port int

const (
	first  port = iota // the port of page.listen
	second             // the next one
)

// quietHours is how many hours a node must run, without any device needing the network CA,
// before it stops using that CA. The network CA is the one that all nodes of a network share.
const quietHours = 30 * 24

// authorities holds the CAs that certify the web app: this node's own, and the network CA that all
// nodes share, where devices still need it or an admin wants it.
type authorities struct {
	d     Deps
	names func() pageca.Names

	mu               sync.Mutex
	rec              record         // the persistent state: the key of the node's own CA, and the use of the network CA
	own              *pageca.Keeper // issues certificates from the node's own CA; nil until first used
	shared           *pageca.Keeper // issues certificates from the network CA; nil until first used
	sharedGeneration uint32         // the generation of the network secret from which that CA was derived
	needed           bool           // a device has needed the network CA in the current hour
}

// load reads a.rec from its file. A node without that file predates per-node CAs, so its
// devices trust the network CA.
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
			a.rec.Before = true
			a.rec.Shared = sharedKept
			a.rec.Generation = secret.Generation
		}
	default:
		a.d.Log.Warn("the key of the web app's certificate is lost, and a new one is made: devices install it again (outrider web --ca-for 15m)", "err", err)
		a.rec = newRecord()
	}
	if err := a.save(a.rec); err != nil {
		a.d.Log.Warn("the key of the web app's certificate cannot be written, and will be another after the next start", "err", err)
	}
}

// save writes a record, and adopts it once it is written.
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

// sharing reports whether the web app is served with a certificate from the network CA. That CA
// is derived from the network secret, which gets a new generation at each revocation. The
// revoked member still knows the old CA's key. So if the network CA is kept only for the
// devices that already trust it, its use ends when the generation changes.
func (a *authorities) sharing() bool {
	_, secret, ok := a.d.Network()
	return ok && (a.rec.Shared == sharedAsked || a.rec.Shared == sharedKept && a.rec.Generation == secret.Generation)
}

// sharedPort returns the port for the network CA.
func (a *authorities) sharedPort() port {
	if a.rec.Before {
		return first
	}
	return second
}

// keeperFor returns the keeper that issues the certificates for a port.
func (a *authorities) keeperFor(p port) (*pageca.Keeper, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sharing() && p == a.sharedPort() {
		return a.sharedKeeper()
	}
	return a.ownKeeper()
}

func (a *authorities) ownKeeper() (k *pageca.Keeper, err error) {
	if a.own == nil {
		ca, err := a.ownCA(a.rec.Addrs)
		if err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
		if a.own, err = pageca.NewKeeper(ca, a.leafNames(), a.d.Now, a.d.Log); err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
	}
	return a.own, nil
}

// sharedKeeper returns the network CA's keeper. Each generation of the network secret has its own CA.
func (a *authorities) sharedKeeper() (*pageca.Keeper, error) {
	id, secret, ok := a.d.Network()
	if !ok {
		return nil, errNoNetwork
	}
	if a.shared == nil || a.sharedGeneration != secret.Generation {
		ca, err := pageca.New(secret.PageCASeed(), fmt.Sprintf("%s-%d", id.Short(), secret.Generation))
		if err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
		k, err := pageca.NewKeeper(ca, a.names, a.d.Now, a.d.Log)
		if err != nil {
			return nil, fmt.Errorf("page: %w", err)
		}
		a.shared, a.sharedGeneration = k, secret.Generation
	}
	return a.shared, nil
}

// scope returns what this node's CA may certify: the given addresses, its possible
// names on the LAN, and the hosts in the web app's settings.
func (a *authorities) scope(addrs []string) (s pageca.Scope) {
	s.Names = mdns.Names(wantedName(a.d.Settings, a.d.ID()))
	s.Exact = a.rec.Exact
	named := slices.Concat(a.d.Settings.Page.AllowedHosts, addrs)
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

// noteRequest is called for a logged-in user's request on port p. It reports whether the device
// appears to trust only the network CA, and if so records that this CA is still needed.
func (a *authorities) noteRequest(p port) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rec.Shared != sharedKept || p != a.sharedPort() || !a.sharing() {
		return false
	}
	a.needed = true
	return true
}

// countHour counts one hour of running, and stops using the network CA once no device has
// needed it for quietHours.
func (a *authorities) countHour() {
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

// share starts or stops the use of the network CA at an admin's request.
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

// usesSecondPort reports whether the second port is in use. Once that port has been served with
// this node's own CA it stays open, because devices have that address.
func (a *authorities) usesSecondPort() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rec.Before || a.rec.Shared == sharedAsked
}

// state returns the keepers of both CAs, and the port that uses the node's own CA. The keeper
// of the network CA is nil if that CA is not in use. keptForDevices is true if the network CA
// is in use only for devices that already trust it.
func (a *authorities) state() (own, shared *pageca.Keeper, ownPort port, keptForDevices bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cover(netip.Addr{})
	if own, err = a.ownKeeper(); err != nil || !a.sharing() {
		return own, nil, first, false, err
	}
	shared, err = a.sharedKeeper()
	return own, shared, second - a.sharedPort(), a.rec.Shared == sharedKept, err
}

// labelSeal derives the record's encryption key from the node's key.
const labelSeal = identity.LabelPageSeal
