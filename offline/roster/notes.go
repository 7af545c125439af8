package roster

import (
	"fmt"

	"outrider/mesh/identity"
)

// maxParents is how many parent certificates, or notes, can travel with a control object.
const maxParents = 3

// readNotes reads the signed notes that accompany a control object. A prekey's notes list the
// content kinds that its device understands, and state its node. A revocation's note names a key
// that is not revoked despite having a revoked id. Notes travel in the list of parent certificates,
// where earlier releases ignore them.
func (r *Roster) readNotes(o *object, signer identity.PublicKey) {
	switch o.Kind {
	case KindPrekey, KindLastResort:
		o.kinds = identity.FirstKinds // the default for a device that sends no list
		for _, c := range o.parents {
			if claim, ok := identity.ReadNodeClaim(r.root.ID(), signer, o.prekey, c.Leaf()); ok {
				o.host = &hostClaim{claim: claim}
			} else if kinds, ok := identity.ReadKinds(r.root.ID(), signer, o.prekey, c.Leaf()); ok {
				o.kinds = kinds
			}
		}
	case KindRevocation:
		o.readSpared(r.root.ID(), signer)
	}
}

func (o *object) readSpared(network identity.NetworkID, signer identity.PublicKey) {
	o.spared = map[identity.PublicKey]bool{}
	for _, c := range o.parents {
		if key, ok := identity.ReadSpared(network, signer, o.body, c.Leaf()); ok {
			o.spared[key] = true
		}
	}
}

// spare adds notes to a revocation, naming keys that are not revoked although they share an id
// with a revoked key.
func (o *Object) spare(network identity.NetworkID, admin identity.PrivateKey, keys []identity.PublicKey) error {
	if len(keys) > maxParents {
		return fmt.Errorf("roster: revoke: %d other keys have the same ids, a revocation can spare %d", len(keys), maxParents)
	}
	for _, key := range keys {
		note, err := identity.SignSpared(network, admin, o.Body, key)
		if err != nil {
			return fmt.Errorf("roster: revoke: %w", err)
		}
		o.Chain = append(o.Chain, note)
	}
	return nil
}
