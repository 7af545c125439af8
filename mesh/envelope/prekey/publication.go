package prekey

import (
	"fmt"

	"outrider/mesh/identity"
)

// A Publication is a prekey bundle as it goes out to everybody, with the list of
// what its device understands.
type Publication struct {
	Prekey identity.PrekeyBundle
	Kinds  identity.Certificate
}

// Publications returns what Current returns, with the lists. After a change of
// version, when the prekeys that are out tell another list, there is a new one.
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

// Publication adds the list to one of this device's prekey bundles.
func (ps *Own) Publication(bundle []byte) (p Publication, err error) {
	if p.Prekey, err = identity.ParsePrekey(bundle); err != nil {
		return p, fmt.Errorf("envelope: publish prekey: %w", err)
	}
	if p.Kinds, err = identity.SignKinds(ps.device.Network, ps.device.Key, p.Prekey, ps.device.Kinds); err != nil {
		return p, fmt.Errorf("envelope: publish prekey: %w", err)
	}
	return p, nil
}

// SetKinds replaces the list, and reports whether it was another.
func (ps *Own) SetKinds(kinds identity.Kinds) (changed bool) {
	changed, ps.device.Kinds = kinds != ps.device.Kinds, kinds
	return changed
}

// kindsRecord holds the list that this device told last.
const kindsRecord = "kinds"

// renewKinds makes a prekey for the time of the newest one if that went out with
// another list: the network keeps what it has of a number.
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
