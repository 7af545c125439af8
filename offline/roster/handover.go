package roster

import (
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// The hand-over of network secrets happens inside an admitted connection between
// two neighbours: each says which generations it has, and each gives the other
// what that one lacks, the secret with the voucher of the admin who made it.
// IDENTITY.md section 8 has the bytes.

// maxHandover is the most that is given or read at once, in bytes.
const maxHandover = 8 << 10

const (
	// maxLeap is how far above the newest known a generation may be. Else one voucher
	// could use up all numbers.
	maxLeap = 4096
	// unheardSecrets is how many generations a removed admin may have made that the
	// maker of the removal had not heard of.
	unheardSecrets = 4
)

// A Generation is a network secret and the admin's word for it. The voucher
// and the certificate are empty for a secret that came with a join link,
// until a neighbour hands them over.
type Generation struct {
	Secret  identity.NetworkSecret
	Voucher []byte
	Admin   []byte // certificate of whoever signed the voucher

	From identity.NodeID // the neighbour that handed it over; not stored
}

func (g Generation) vouched() bool { return len(g.Voucher) > 0 }

func (g Generation) cameFrom(peer identity.NodeID) bool {
	return g.From == peer && peer != identity.NodeID{}
}

// heldWire and givenWire are what stands in the lists of the two messages.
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

// AddGeneration adds a generation that this node made or has kept. Objects
// are sealed under the highest one known and opened under any.
func (r *Roster) AddGeneration(g Generation) {
	r.add(g)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announce()
}

// GiveSecrets answers held, what a neighbour has, with what it lacks of ours.
// The caller has made sure that the neighbour is admitted now. A generation
// that a revocation led to is kept back until that revocation has arrived
// here: before, the neighbour might be the revoked one.
func (r *Roster) GiveSecrets(held []byte) ([]byte, error) {
	return r.GiveSecretsTo(identity.NodeID{}, held)
}

// GiveSecretsTo is GiveSecrets that withholds nothing which came from this neighbour.
// A restore may have taken from it both a secret and the only copy of its revocation.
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

// passable returns those of all generations that may be handed over. What is kept back
// holds up the later ones too: their makers may have counted on its revocation. The
// lock is held.
func (r *Roster) passable(all []Generation, to identity.NodeID) (out []Generation) {
	for _, g := range all {
		if v, err := identity.ParseVoucher(g.Voucher); err == nil && r.mayPassOn(v) {
			out = append(out, g)
			continue
		}
		out = slices.DeleteFunc(out, func(later Generation) bool {
			return later.Secret.Generation > g.Secret.Generation && !later.cameFrom(to)
		})
		if g.cameFrom(to) {
			out = append(out, g)
		}
	}
	return out
}

// mayPassOn reports whether the revocations that led to a generation are
// known here. The lock is held.
func (r *Roster) mayPassOn(v identity.Voucher) bool {
	admin := r.state.issuers[v.Signer]
	if v.After == 0 || r.state.chainRevoked(admin) { // such a one's sets are taken no more
		return true
	}
	by := r.state.revokers[admin.Leaf().Key]
	return admin != nil && by != nil && by.number >= v.After
}

// ReadSecrets checks what a neighbour has given and returns what is new. The
// caller makes it durable and then calls AddGeneration.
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
		if r.fromRemoved(g, news) == nil {
			news = append(news, g)
		}
	}
	return news, nil
}

// checkGiven verifies one generation: the voucher is about this secret, an
// admin of ours who is not revoked signed it, and we have nothing better.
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
	return g, r.news(g)
}

// fromRemoved returns ErrSuperseded for a secret of a removed admin that goes beyond
// what they may have made in good faith. Those must be taken: much is sealed under them.
// taking are those that came with it.
func (r *Roster) fromRemoved(g Generation, taking []Generation) error {
	admin, err := identity.ParseCertificate(g.Admin)
	if err != nil {
		return err
	}
	r.mu.RLock()
	d, removed := r.state.dismissed[admin.Key]
	r.mu.RUnlock()
	number := g.Secret.Generation
	second := func(h Generation) bool {
		v, err := identity.ParseVoucher(h.Voucher)
		return err == nil && v.Generation == number && v.Signer == admin.Key.ID()
	}
	switch {
	case !removed:
		return nil
	case uint64(number) > uint64(d.generation)+unheardSecrets:
		r.outrun.Store(max(r.outrun.Load(), number))
	case !slices.ContainsFunc(r.all(), second) && !slices.ContainsFunc(taking, second):
		return nil
	}
	return ErrSuperseded
}

// parseHeld returns the hashes of the secrets that a neighbour has a voucher for.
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

// Barred counts what may have ended the admission of a node: revocations, and join
// links that an admin has closed. While it stays, AdmitNode refuses nobody whom it
// took before, but for time.
func (r *register) Barred() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.barred
}

// Heads is a digest of all revocations known here, 16 bytes; empty if there
// are none. Two nodes with equal heads have heard the same.
func (r *register) Heads() []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.state.revoked) == 0 {
		return nil
	}
	sum := identity.Hash(identity.LabelHeads, joinIDs(r.state.revokedByAdmins(true)))
	return sum[:16]
}
