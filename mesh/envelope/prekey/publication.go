package prekey

import (
	"fmt"

	"outrider/mesh/identity"
)

// A Publication is a prekey bundle as it is published, with the signed list of the content
// kinds that its device supports.
type Publication struct {
	Prekey identity.PrekeyBundle
	Kinds  identity.Certificate
	Node   *identity.Certificate // the device's statement of its node; nil if it makes none
}

// Notes returns the signed notes that travel with the bundle.
func (p Publication) Notes() []identity.Certificate {
	if p.Node == nil {
		return []identity.Certificate{p.Kinds}
	}
	return []identity.Certificate{p.Kinds, *p.Node}
}

// Publications returns the prekey bundles that [Own.Current] returns, each with its list of
// kinds. If the list has changed since the last publication, as after an upgrade, it first
// creates a new prekey.
func (ps *Own) Publications() ([]Publication, error) {
	if err := ps.renewKinds(); err != nil {
		return nil, err
	}
	raw, err := ps.Current()
	if err != nil {
		return nil, err
	}
	var out []Publication
	for _, b := range raw {
		p, err := ps.Publication(b)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	return out, nil
}

// Publication adds the list of kinds and the node to one of this device's prekey bundles.
func (ps *Own) Publication(bundle []byte) (p Publication, err error) {
	if p.Prekey, err = identity.ParsePrekey(bundle); err != nil {
		return p, fmt.Errorf("envelope: publish prekey: %w", err)
	}
	if p.Kinds, err = identity.SignKinds(ps.device.Network, ps.device.Key, p.Prekey, ps.device.Kinds); err != nil {
		return p, fmt.Errorf("envelope: publish prekey: %w", err)
	}
	if ps.device.Node.IsZero() {
		return p, nil
	}
	claim, err := identity.SignNodeClaim(ps.device.Network, ps.device.Key, p.Prekey, ps.device.Node)
	if err != nil {
		return p, fmt.Errorf("envelope: publish prekey: %w", err)
	}
	p.Node = &claim
	return p, nil
}

// SetKinds replaces the list of kinds, and reports whether it changed.
func (ps *Own) SetKinds(kinds identity.Kinds) (changed bool) {
	changed = kinds != ps.device.Kinds
	ps.device.Kinds = kinds
	return changed
}

// kindsRecord is the record that holds the list of kinds last published.
const kindsRecord = "kinds"

// renewKinds creates a prekey with the same validity as the newest one, if the list of kinds
// has changed. A new number is needed because nodes keep the first publication of each number.
func (ps *Own) renewKinds() error {
	for name, value := range ps.rec.Records(kindsRecord) {
		if name == kindsRecord && string(value) == string(ps.device.Kinds[:]) {
			return nil
		}
	}
	if p, ok := ps.newest(); ok {
		if err := ps.add(ps.now(), p.notBefore); err != nil {
			return err
		}
	}
	if err := ps.rec.PutRecord(kindsRecord, ps.device.Kinds[:]); err != nil {
		return fmt.Errorf("envelope: store record of kinds: %w", err)
	}
	return nil
}
