package roster

import (
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// Neighbours hand over network secrets inside a connection on which both have proved their
// membership. The secret is shared by all nodes, and each replacement is a new generation. Each
// neighbour lists the generations that it has. It then sends those that the other lacks: the
// secret, and the voucher that the admin who made the secret signed for it. IDENTITY.md,
// section 8, specifies the format.

// maxHandover is the largest handover message, in bytes.
const maxHandover = 8 << 10

const (
	// maxLeap is how far a generation may exceed the newest known one. Without a limit, one
	// voucher could use up all generation numbers.
	maxLeap = 4096
	// unheardSecrets is how many generations a removed admin may have made that were unknown
	// when the removal was signed.
	unheardSecrets = 4
)

// A Generation is one version of the network secret, with its voucher, an admin's signed
// statement that authenticates the secret. Voucher and Admin are empty for a secret that came
// in a join link, until a neighbour sends them.
type Generation struct {
	Secret  identity.NetworkSecret
	Voucher []byte
	Admin   []byte // certificate of the admin who signed the voucher

	From identity.NodeID // the neighbour that handed it over; not stored
}

func (g Generation) vouched() bool { return len(g.Voucher) > 0 }

func (g Generation) cameFrom(peer identity.NodeID) bool {
	return g.From == peer && peer != identity.NodeID{}
}

// heldWire and givenWire are the list entries of the handover's two messages.
type heldWire struct {
	_          struct{} `cbor:",toarray"`
	Generation uint32
	Hash       []byte // of the secret; empty if there is no voucher for it
}

type givenWire struct {
	_       struct{} `cbor:",toarray"`
	Secret  []byte
	Voucher []byte
	Admin   []byte
}

// AddGeneration adds a generation that this node made or has stored. Objects are encrypted
// under the highest known generation, and decrypted under any.
func (r *Roster) AddGeneration(g Generation) {
	r.add(g)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announce()
}

// GiveSecrets answers a neighbour's HeldSecrets message with the generations that the neighbour
// lacks. The caller must have checked that the neighbour is currently a member of the network.
// A generation that follows a revocation is withheld until this node has that revocation,
// because until then the neighbour might be the revoked node.
func (r *Roster) GiveSecrets(held []byte) ([]byte, error) {
	return r.GiveSecretsTo(identity.NodeID{}, held)
}

// GiveSecretsTo is like GiveSecrets, but never withholds a generation that came from peer.
// After a restore from backup, peer may have lost both that secret and the only copy of the
// revocation that preceded it.
func (r *Roster) GiveSecretsTo(peer identity.NodeID, held []byte) ([]byte, error) {
	theirs, err := parseHeld(held)
	if err != nil {
		return nil, err
	}
	list := []givenWire{}
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, g := range inWireOrder(r.passable(r.vouched(), peer)) {
		if !theirs[g.Secret.Hash()] {
			list = append(list, givenWire{Secret: g.Secret.Secret[:], Voucher: g.Voucher, Admin: g.Admin})
		}
	}
	return mustMarshal(list), nil
}

// passable returns those candidates that may be handed over to peer. A withheld generation also
// blocks later ones, because the admins who made those may have relied on the same revocation.
// The caller holds the lock.
func (r *Roster) passable(candidates []Generation, peer identity.NodeID) (out []Generation) {
	for _, g := range candidates {
		if v, err := identity.ParseVoucher(g.Voucher); err == nil && r.mayPassOn(v) {
			out = append(out, g)
			continue
		}
		out = slices.DeleteFunc(out, func(later Generation) bool {
			return later.Secret.Generation > g.Secret.Generation && !later.cameFrom(peer)
		})
		if g.cameFrom(peer) {
			out = append(out, g)
		}
	}
	return out
}

// mayPassOn reports whether this node has the revocations that led to a generation. The caller
// holds the lock.
func (r *Roster) mayPassOn(v identity.Voucher) bool {
	admin := r.state.issuers[v.Signer]
	if v.After == 0 || r.state.chainRevoked(admin) { // a revoked admin's revocations are no longer accepted
		return true
	}
	by := r.state.revokers[admin.Leaf().Key]
	return admin != nil && by != nil && by.number >= v.After
}

// ReadSecrets verifies a neighbour's GiveSecrets message and returns the new generations. The
// caller stores them durably, and then calls AddGeneration.
func (r *Roster) ReadSecrets(given []byte) (news []Generation, err error) {
	if len(given) > maxHandover {
		return nil, fmt.Errorf("roster: read secrets: %d bytes: %w", len(given), identity.ErrMalformed)
	}
	var list []givenWire
	if err := identity.Unmarshal(given, &list); err != nil {
		return nil, fmt.Errorf("roster: read secrets: %w", err)
	}
	if len(list) > maxSecrets {
		return nil, fmt.Errorf("roster: read secrets: %d generations: %w", len(list), identity.ErrMalformed)
	}
	for _, w := range list {
		g, err := r.checkGiven(w)
		if errors.Is(err, ErrSuperseded) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("roster: read secrets: %w", err)
		}
		if r.checkRemovedSigner(g, news) == nil {
			news = append(news, g)
		}
	}
	return news, nil
}

// checkGiven verifies one received generation: the voucher matches the secret, an unrevoked
// admin of this network signed it, and it is not superseded here.
func (r *Roster) checkGiven(w givenWire) (g Generation, err error) {
	v, err := identity.ParseVoucher(w.Voucher)
	if err != nil {
		return g, err
	}
	admin, err := identity.ParseCertificate(w.Admin)
	if err != nil {
		return g, err
	}
	if len(w.Secret) != 32 {
		return g, fmt.Errorf("secret of %d bytes: %w", len(w.Secret), identity.ErrMalformed)
	}
	g = Generation{Secret: identity.NetworkSecret{Generation: v.Generation, Secret: [32]byte(w.Secret)}, Voucher: w.Voucher, Admin: w.Admin}
	chain := identity.Chain{admin}
	switch {
	case !v.For(g.Secret):
		return g, fmt.Errorf("the secret is not the one vouched for: %w", identity.ErrSignature)
	case r.verifier.Authenticate(chain) != nil:
		return g, fmt.Errorf("voucher by an unknown issuer: %w", identity.ErrRole)
	}
	if err := v.Verify(r.root.ID(), admin); err != nil {
		return g, err
	}
	r.mu.RLock()
	revoked := r.state.chainRevoked(chain) && !r.state.removed(admin)
	r.mu.RUnlock()
	if revoked {
		return g, fmt.Errorf("voucher: %w", ErrRevoked)
	}
	if newest := r.newestSecret().Secret.Generation; v.Generation > newest && v.Generation-newest > maxLeap {
		return g, ErrSuperseded
	}
	return g, r.checkNew(g)
}

// checkRemovedSigner returns ErrSuperseded for a removed admin's secret, unless the admin may
// have made it in good faith: it is at most unheardSecrets generations past the removal, and is
// that admin's only secret with its number. Good-faith secrets must be accepted, because many
// objects are encrypted under them. The slice accepted holds the generations already taken from
// the same message.
func (r *Roster) checkRemovedSigner(g Generation, accepted []Generation) error {
	admin, err := identity.ParseCertificate(g.Admin)
	if err != nil {
		return err
	}
	r.mu.RLock()
	d, removed := r.state.dismissed[admin.Key]
	r.mu.RUnlock()
	number := g.Secret.Generation
	sameNumberAndSigner := func(h Generation) bool {
		v, err := identity.ParseVoucher(h.Voucher)
		return err == nil && v.Generation == number && v.Signer == admin.Key.ID()
	}
	switch {
	case !removed:
		return nil
	case uint64(number) > uint64(d.generation)+unheardSecrets:
		r.outrun.Store(max(r.outrun.Load(), number))
	case !slices.ContainsFunc(r.all(), sameNumberAndSigner) && !slices.ContainsFunc(accepted, sameNumberAndSigner):
		return nil
	}
	return ErrSuperseded
}

// parseHeld returns the hashes of the secrets for which a neighbour has a voucher.
func parseHeld(held []byte) (map[[32]byte]bool, error) {
	if len(held) > maxHandover {
		return nil, fmt.Errorf("roster: give secrets: %d bytes: %w", len(held), identity.ErrMalformed)
	}
	var list []heldWire
	if err := identity.Unmarshal(held, &list); err != nil {
		return nil, fmt.Errorf("roster: give secrets: %w", err)
	}
	if len(list) > maxSecrets {
		return nil, fmt.Errorf("roster: give secrets: %d generations: %w", len(list), identity.ErrMalformed)
	}
	out := make(map[[32]byte]bool, len(list))
	for _, h := range list {
		switch len(h.Hash) {
		case 0:
		case 32:
			out[[32]byte(h.Hash)] = true
		default:
			return nil, fmt.Errorf("roster: give secrets: hash of %d bytes: %w", len(h.Hash), identity.ErrMalformed)
		}
	}
	return out, nil
}

func mustMarshal(v any) []byte {
	b, err := identity.Marshal(v)
	if err != nil {
		panic("roster: byte strings and numbers do not encode: " + err.Error())
	}
	return b
}

// Barred counts the events that may have ended a node's membership: revocations, and join links
// that an admin has closed. While the count is unchanged, expiry is the only reason for
// AdmitNode to refuse a node that it accepted earlier.
func (r *register) Barred() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.barred
}

// Heads returns a 16-byte digest of all revocations known here, or nil if there are none. Two
// nodes with equal digests know the same revocations.
func (r *register) Heads() []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.state.revoked) == 0 {
		return nil
	}
	sum := identity.Hash(identity.LabelHeads, joinIDs(r.state.revokedByAdmins(true)))
	return sum[:16]
}
