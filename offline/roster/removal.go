package roster

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Only the root key removes an admin. A date cannot distinguish what the admin signed earlier
// from what a thief signs later, so a removal lists what stays valid. The removal and that list
// are one object. Otherwise a node could learn of the removal first, and treat the admin's
// honest members as invalid.

// A mark identifies a signed item by the first 16 bytes of its SHA-256.
type mark [16]byte

func markOf(c identity.Certificate) mark {
	sum := sha256.Sum256(c.Raw())
	return mark(sum[:])
}

// removalRoom is the space for the lists of one removal, in bytes.
const removalRoom = MaxPayload - 1024

// A removal is the parsed body of a KindRemoval object.
type removal struct {
	admin      identity.Certificate
	at         uint32 // minutes since 1970
	generation uint32 // of the newest network secret known when it was signed
	kept       []mark // the admin's items that stay valid
	revoked    []identity.KeyID
	spared     []identity.PublicKey // not revoked, although their ids are in revoked

	signed, sig []byte
}

type removalWire struct {
	_          struct{} `cbor:",toarray"`
	Admin      []byte
	At         uint32
	Generation uint32
	Kept       []byte
	Revoked    []byte
	Spared     []byte
}

func (o *object) parseRemoval() (err error) {
	v := &removal{}
	if v.signed, v.sig, err = splitBody(o.body); err != nil {
		return err
	}
	var w removalWire
	if err := identity.Unmarshal(v.signed, &w); err != nil {
		return err
	}
	if v.admin, err = identity.ParseCertificate(w.Admin); err != nil {
		return err
	}
	if v.admin.Class != identity.ClassAdmin || v.admin.Board() || len(w.Kept)%16 != 0 || len(w.Revoked)%8 != 0 || len(w.Spared)%32 != 0 {
		return fmt.Errorf("removal: %w", identity.ErrMalformed)
	}
	v.at, v.generation = w.At, w.Generation
	for b := range slices.Chunk(w.Kept, 16) {
		v.kept = append(v.kept, mark(b))
	}
	for b := range slices.Chunk(w.Revoked, 8) {
		v.revoked = append(v.revoked, identity.KeyID(b))
	}
	for b := range slices.Chunk(w.Spared, 32) {
		v.spared = append(v.spared, identity.PublicKey(b))
	}
	o.removal = v
	o.subject = o.sum[:] // unique, so that no removal replaces another
	o.number = 1
	return nil
}

// A dismissal is the combined effect of all removals of one admin.
type dismissal struct {
	admin      identity.Certificate
	generation uint32 // the highest secret generation that the removals name
}

// putRemoval applies a removal. Its revocations count as the root key's. In s.revokers, the
// zero key stands for the root key.
func (s *state) putRemoval(v *removal) {
	s.dismissed[v.admin.Key] = dismissal{v.admin, max(v.generation, s.dismissed[v.admin.Key].generation)}
	for _, m := range v.kept {
		s.kept[m] = true
	}
	by := s.revokers[identity.PublicKey{}]
	if by == nil {
		by = &revoker{admin: true, appointed: true, keys: map[identity.KeyID]bool{}, spared: map[identity.PublicKey]bool{}}
		s.revokers[identity.PublicKey{}] = by
	}
	by.at = max(by.at, v.at)
	for _, id := range append(slices.Clone(v.revoked), v.admin.Key.ID()) {
		by.keys[id], s.revoked[id] = true, true
	}
	for _, key := range v.spared {
		by.spared[key] = true
	}
	s.barred++
}

// ofAdmin reports whether c is the certificate of admin, or of one of that admin's nodes.
func ofAdmin(c, admin identity.Certificate) bool {
	return c.Class == identity.ClassAdmin && (c.Key == admin.Key || c.BoardOf(admin))
}

// removed reports whether c is the certificate of a removed admin, or of such an admin's node.
func (s *state) removed(c identity.Certificate) bool {
	for _, d := range s.dismissed {
		if ofAdmin(c, d.admin) {
			return true
		}
	}
	return false
}

// silenced reports whether a signer of revocations is a removed admin. Such an admin's
// revocations no longer count, because a thief with the key could revoke everybody. The removal
// repeats the revocations that are to stay.
func (s *state) silenced(by *revoker) bool {
	_, gone := s.dismissed[by.signer]
	return gone
}

// disowned reports whether c was issued by a removed admin and no removal keeps it valid.
func (s *state) disowned(c identity.Certificate) bool {
	return len(s.dismissed) > 0 && s.removed(s.issuers[c.Issuer].Leaf()) && !s.kept[markOf(c)]
}

// void reports whether a chain depends on a disowned certificate.
func (s *state) void(c identity.Chain) bool { return len(c) > 1 && s.disowned(c[len(c)-2]) }

// lost reports whether o's chain depends on a disowned certificate, or o is a renewal whose
// origin (the certificates that first admitted its holder) does.
func (s *state) lost(o *object) bool {
	return s.void(o.chain) || len(o.proof) > 0 && s.disowned(o.proof[len(o.proof)-1])
}

// fallen reports whether a revocation or a removal has invalidated an object.
func (s *state) fallen(o *object) bool {
	switch {
	case o.Kind == KindRemoval, o.Kind == KindAdmin:
		return false // signed by the root key; kept items are still verified with a removed admin's certificate
	case len(o.chain) == 1 && s.removed(o.chain[0]):
		return !s.kept[mark(o.sum[:])]
	}
	return s.chainRevoked(o.chain) || s.proofRevoked(o)
}

// proofRevoked reports whether the origin of a renewal is revoked or disowned.
func (s *state) proofRevoked(o *object) bool {
	return len(o.proof) > 0 && (s.chainRevoked(o.proof) || s.lost(o))
}

// ConfigFallen reports whether a policy is invalid because its issuer was revoked or removed.
// The removal of an admin can list policies that stay valid, and the result is false for those.
func (r *register) ConfigFallen(c identity.SignedConfig) bool {
	sum := sha256.Sum256(append([]byte{byte(KindConfig)}, c.Raw()...))
	_, revoked := r.AdminChain(c.Issuer)
	r.mu.RLock()
	defer r.mu.RUnlock()
	return revoked && !r.state.kept[mark(sum[:])]
}

// An Estate is everything that an admin and that admin's nodes have signed, as far as this node
// knows.
type Estate struct {
	Admin identity.Certificate
	Items []Item
}

// An Item is one signed object in an Estate.
type Item struct {
	// Kind is KindUser, KindNode, KindDelegate and so on for a certificate, KindProfile,
	// KindConfig, or KindRevocation for one revoked key.
	Kind    Kind
	User    identity.UserID // the user that it is about, if any
	Node    identity.NodeID // for a node's certificate, or a revoked node
	Name    string          // the user's name
	Config  identity.SignedConfig
	Revoked identity.KeyID

	mark mark
}

// Estate returns everything whose validity depends on an admin's signature.
func (r *register) Estate(admin identity.Certificate) Estate {
	r.mu.RLock()
	defer r.mu.RUnlock()
	s, items := &r.state, map[mark]Item{}
	issued := func(c, by identity.Certificate) {
		if m := markOf(c); ofAdmin(by, admin) && (s.kept[m] || !s.removed(by)) {
			it := Item{Kind: certificateKinds[c.Class], Node: c.NodeID(), mark: m}
			copy(it.User[:], c.Subject)
			items[m] = it
		}
	}
	for _, o := range s.objects {
		last := len(o.chain) - 1
		switch {
		case last > 0:
			issued(o.chain[last-1], o.chain[last])
		case o.Kind != KindAdmin && o.Kind != KindRemoval && ofAdmin(o.chain[0], admin) && !s.fallen(o):
			items[mark(o.sum[:])] = Item{Kind: o.Kind, User: o.holder, Config: o.config, mark: mark(o.sum[:])}
		}
		if n := len(o.proof); n > 0 {
			issued(o.proof[n-1], s.issuers[o.proof[n-1].Issuer].Leaf())
		}
	}
	e := Estate{Admin: admin, Items: append(slices.Collect(maps.Values(items)), s.revokedItems(admin)...)}
	for i, it := range e.Items {
		e.Items[i].Name = r.nameOf(it.User)
	}
	slices.SortFunc(e.Items, func(a, b Item) int {
		return bytes.Compare(slices.Concat([]byte{byte(a.Kind)}, a.mark[:], a.Revoked[:]), slices.Concat([]byte{byte(b.Kind)}, b.mark[:], b.Revoked[:]))
	})
	return e
}

// revokedItems lists the keys that an admin has revoked, except other admins' keys that this
// admin has no right to revoke.
func (s *state) revokedItems(admin identity.Certificate) (out []Item) {
	by := s.revokers[admin.Key]
	if by == nil || s.silenced(by) {
		return nil
	}
	for id := range by.keys {
		known := s.issuers[id].Leaf()
		if known.Class == identity.ClassAdmin && s.shielded(known.Key, by) {
			continue
		}
		it := Item{Kind: KindRevocation, Revoked: id}
		copy(it.User[:], known.Subject)
		for _, key := range s.keys[id] {
			if user, ok := s.userKeys[key]; ok && !by.spared[key] {
				it.User = user
			} else if certs := s.nodes[key.NodeID()]; len(certs) > 0 && !by.spared[key] {
				it.Node = key.NodeID()
				copy(it.User[:], certs[0].cert.Subject)
			}
		}
		out = append(out, it)
	}
	return out
}

// Remove returns the objects that remove the estate's admin, keep the estate's items valid, and
// revoke the keys given as further arguments. More than one object is needed only beyond about
// 4,000 items.
func (r *Roster) Remove(root identity.RootKey, e Estate, at time.Time, revoke ...identity.PublicKey) (out []Object, err error) {
	var ids []identity.KeyID
	var kept []byte
	for _, it := range e.Items {
		if it.Kind == KindRevocation {
			ids = append(ids, it.Revoked)
		} else {
			kept = append(kept, it.mark[:]...)
		}
	}
	for _, key := range revoke {
		ids = append(ids, key.ID())
	}
	w := removalWire{Admin: e.Admin.Raw(), At: uint32(at.Unix() / 60), Generation: r.newestSecret().Secret.Generation, Revoked: joinIDs(ids), Spared: []byte{}}
	r.mu.RLock()
	by := r.state.revokers[e.Admin.Key]
	for _, key := range r.state.namesakes(ids, func(k identity.PublicKey) bool { return slices.Contains(revoke, k) || by != nil && by.means(k) }) {
		w.Spared = append(w.Spared, key[:]...)
	}
	r.mu.RUnlock()
	for first := true; first || len(kept) > 0; first = false {
		n := min(len(kept), (removalRoom-len(w.Revoked)-len(w.Spared))/16*16)
		w.Kept = append([]byte{}, kept[:n]...)
		kept = kept[n:]
		body, err := identity.Marshal(w)
		if err != nil {
			return nil, fmt.Errorf("roster: remove: %w", err)
		}
		sig := root.SignRemoval(r.root.ID(), body)
		out = append(out, Object{Kind: KindRemoval, Number: 1, Body: append(body, sig[:]...)})
	}
	return out, nil
}
