package federation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

const (
	// MaxPacts is how many agreements a network can ever make.
	MaxPacts = 256
	// maxPartnerBytes is how many bytes of one other network's control objects each node keeps.
	maxPartnerBytes = 8 << 20
	// maxParked is how many stored statements may wait for their agreement to arrive.
	maxParked = 16384
)

// A Pact is a federation agreement between two networks with its current state, from the
// viewpoint of one of them.
type Pact struct {
	Agreement
	Ours, Theirs Half
	Label        string               // follows the @ in the names of the other network's users
	Signed       time.Time            // when Admin put the agreement in force
	Admin        identity.Certificate // the admin who put it in force in this network
	Void         bool                 // that admin was removed
	People       *roster.Roster       // the other network's roster: its users and their keys

	Parting    Word              // the signed termination by an admin of this network, or nil
	TheyParted bool              // the other network has terminated it
	Roll       []identity.UserID // the other network's participating users, sorted by id
	RollAt     time.Time         // when the other network's gateway signed Roll
}

// A Book holds a network's agreements and the rosters (users and keys) of its partner networks.
// It is the home roster's Annex: that roster passes it the signed federation statements (see
// Word). Like the roster, a Book writes nothing to disk, and its state depends only on the set
// of statements applied. It is safe for concurrent use.
type Book struct {
	home  *roster.Roster
	clock identity.Clock
	log   *slog.Logger

	mu       sync.Mutex
	pacts    map[Sum]*Pact
	partners map[identity.NetworkID]*partner
	held     map[[16]byte]held // the newest statement for each Verdict.Key
	ids      map[WordID]bool   // the ids of those statements
	parked   []Word            // statements whose agreement is not known yet
}

// A partner is a network with which there is an agreement.
type partner struct {
	people *roster.Roster
	bytes  int // size of its statements that are held; see maxPartnerBytes
}

// held describes a statement that the Book has applied.
type held struct {
	id     WordID
	number uint64 // of two statements with the same key, the higher number wins
	size   int
}

var _ roster.Annex = (*Book)(nil)

// NewBook returns a Book and makes it home's Annex. Call it before home receives any object.
func NewBook(home *roster.Roster, clock identity.Clock, log *slog.Logger) *Book {
	b := &Book{home: home, clock: clock, log: log, pacts: map[Sum]*Pact{}, partners: map[identity.NetworkID]*partner{}, held: map[[16]byte]held{}, ids: map[WordID]bool{}}
	home.UseAnnex(b)
	return b
}

// Pacts returns all agreements, oldest first. If there are several with one network, the newest
// that is not void applies.
func (b *Book) Pacts() (list []Pact) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.pacts {
		p.Void = b.home.KeyRevoked(p.Admin.Key)
		list = append(list, *p)
	}
	slices.SortFunc(list, func(p, q Pact) int {
		x, y := p.Sum(), q.Sum()
		return cmp.Or(p.Signed.Compare(q.Signed), bytes.Compare(x[:], y[:]))
	})
	return list
}

// Has reports whether the Book holds a statement.
func (b *Book) Has(id WordID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ids[id]
}

// A parsedWord is a decoded statement, ready to be applied.
type parsedWord struct {
	key     [16]byte // statements with the same key replace each other
	number  uint64
	revoked bool     // its signer is revoked
	partner *partner // the network whose quota it counts against, or nil
	apply   func() error
}

var errUnknownAgreement = fmt.Errorf("its agreement is not known here: %w", roster.ErrLater)

func keyOf(form byte, parts ...[]byte) [16]byte {
	sum := identity.Hash(identity.LabelSupersede, append([][]byte{{byte(roster.KindFederated), form}}, parts...)...)
	return [16]byte(sum[:16])
}

// Judge implements roster.Annex. It reports whether a statement is genuine and new, without
// applying it.
func (b *Book) Judge(body []byte) roster.Verdict {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(body) > 0 && body[0] == formPerson {
		return b.judgePerson(body)
	}
	r, err := b.read(body)
	v := roster.Verdict{Code: roster.Accept, Kind: roster.KindFederated, Key: r.key, Number: r.number, Err: err}
	old, known := b.held[r.key]
	switch id := Word(body).ID(); {
	case errors.Is(err, roster.ErrLater):
		v.Code = roster.Later
	case err != nil:
		v.Code = roster.Forged
	case b.ids[id]:
	case r.revoked, known && r.number < old.number: // the mesh's forwarding agent breaks a tie between equal numbers
		v.Code, v.Err = roster.Superseded, roster.ErrSuperseded
	}
	return v
}

// judgePerson judges another network's control object with that network's roster.
func (b *Book) judgePerson(w Word) roster.Verdict {
	network, p, payload, err := b.person(w)
	if errors.Is(err, roster.ErrLater) {
		return roster.Verdict{Code: roster.Later, Err: err}
	} else if err != nil {
		return roster.Verdict{Code: roster.Forged, Err: err}
	}
	v := p.people.Judge(payload)
	v.Key = keyOf(formPerson, network[:], v.Key[:])
	switch {
	case v.Code != roster.Accept:
	case !roster.Crosses(v.Kind):
		v.Code, v.Err = roster.Forged, fmt.Errorf("an object of kind %d stays in its network: %w", v.Kind, roster.ErrForged)
	case p.bytes+len(w)-b.held[v.Key].size > maxPartnerBytes:
		v.Code, v.Err = roster.Later, fmt.Errorf("more than %d MiB of one network: %w", maxPartnerBytes>>20, roster.ErrLater)
	}
	v.Kind = roster.KindFederated // another network's objects are never urgent here
	return v
}

// person unpacks a statement that carries a control object of a partner network. It returns the
// object as a payload for that partner's roster.
func (b *Book) person(w Word) (network identity.NetworkID, p *partner, payload []byte, err error) {
	if len(w) <= 1+len(network) {
		return network, nil, nil, ErrMalformed
	}
	network = identity.NetworkID(w[1:])
	p = b.partners[network]
	if p == nil {
		return network, nil, nil, errUnknownAgreement
	}
	return network, p, p.people.Adopt(w[1+len(network):]), nil
}

// Apply implements roster.Annex. It applies a statement and reports whether anything changed.
// If the statement adds an agreement, the statements that waited for an agreement are tried
// again.
func (b *Book) Apply(body []byte) (news bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	pacts := len(b.pacts)
	news, err = b.apply(body)
	if len(b.pacts) == pacts {
		return news, err
	}
	parked := b.parked
	b.parked = nil
	for _, w := range parked {
		if _, err := b.apply(w); err != nil {
			b.log.Warn("a stored control message of another network fails verification", "err", err)
		}
	}
	return news, err
}

func (b *Book) apply(w Word) (news bool, err error) {
	r, err := b.read(w)
	if errors.Is(err, errUnknownAgreement) && len(b.parked) < maxParked {
		b.parked = append(b.parked, slices.Clone(w))
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("federation: apply: %w", err)
	}
	h := held{w.ID(), r.number, len(w)}
	old, known := b.held[r.key]
	newer := !known || h.number >= old.number
	if b.ids[h.id] || !newer && r.partner == nil { // a roster orders its objects by its own rules
		return false, nil
	}
	if err := r.apply(); err != nil {
		return false, fmt.Errorf("federation: apply: %w", err)
	}
	if newer {
		delete(b.ids, old.id)
		b.held[r.key], b.ids[h.id] = h, true
		if r.partner != nil {
			r.partner.bytes += h.size - old.size
		}
	}
	return true, nil
}

// Keeps implements roster.Annex. It reports whether a statement is part of the current state,
// so that every node should keep holding it.
func (b *Book) Keeps(body []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(body) > 0 && body[0] == formPerson {
		_, p, payload, err := b.person(body)
		return err == nil && p.people.Keeps(payload)
	}
	return b.ids[Word(body).ID()]
}

func (b *Book) read(w Word) (r parsedWord, err error) {
	if len(w) == 0 {
		return r, ErrMalformed
	}
	switch w[0] {
	case formStanding:
		return b.readStanding(w)
	case formParting:
		return b.readParting(w)
	case formRoll:
		return b.readRoll(w)
	case formPerson:
		return b.readPerson(w)
	}
	return r, fmt.Errorf("a control message of a later version: %w", roster.ErrLater)
}

// readStanding verifies a statement that puts an agreement in force.
func (b *Book) readStanding(w Word) (r parsedWord, err error) {
	var body standingWire
	s, err := unwrap(w[1:], &body)
	if err != nil {
		return r, err
	}
	p := &Pact{Label: body.Label, Signed: time.UnixMilli(int64(body.At))}
	if p.Admin, err = s.verifyAdmin(formStanding, b.home.Root()); err != nil {
		return r, err
	}
	if p.Agreement, err = parseAgreement(body.Offer, body.Answer); err != nil {
		return r, err
	}
	var ours bool
	p.Ours, p.Theirs, ours = p.Sides(b.home.Root().ID())
	if !ours || !ValidLabel(p.Label) || body.At >= 1<<48 {
		return r, ErrMalformed
	}
	sum := p.Sum()
	if b.pacts[sum] == nil && len(b.pacts) >= MaxPacts {
		return r, fmt.Errorf("more than %d agreements: %w", MaxPacts, roster.ErrLater)
	}
	return parsedWord{key: keyOf(formStanding, sum[:]), number: body.At, revoked: b.home.KeyRevoked(p.Admin.Key), apply: func() error {
		if old := b.pacts[sum]; old != nil {
			old.Label = p.Label
			old.Signed = p.Signed
			old.Admin = p.Admin
			return nil
		}
		network := p.Theirs.Root.ID()
		if b.partners[network] == nil {
			b.partners[network] = &partner{people: roster.Abroad(p.Theirs.Root, b.clock, b.log)}
		}
		b.pacts[sum], p.People = p, b.partners[network].people
		return nil
	}}, nil
}

// readParting verifies a statement that terminates an agreement. It accepts one even from a
// removed admin. Otherwise the agreement would stay in force on nodes that learn of the admin's
// removal first.
func (b *Book) readParting(w Word) (r parsedWord, err error) {
	var body partingWire
	s, err := unwrap(w[1:], &body)
	if err != nil {
		return r, err
	}
	p := b.pacts[body.Agreement]
	if p == nil {
		return r, errUnknownAgreement
	}
	side, _, ok := p.Sides(body.Network)
	if !ok {
		return r, ErrMalformed
	}
	if _, err := s.verifyAdmin(formParting, side.Root); err != nil {
		return r, err
	}
	return parsedWord{key: keyOf(formParting, body.Agreement[:], body.Network[:]), apply: func() error {
		if body.Network == b.home.Root().ID() {
			p.Parting = slices.Clone(w)
		} else {
			p.TheyParted = true
		}
		return nil
	}}, nil
}

// readRoll verifies the partner gateway's list of the users who take part in an agreement.
func (b *Book) readRoll(w Word) (r parsedWord, err error) {
	var body rollWire
	s, err := unwrap(w[1:], &body)
	if err != nil {
		return r, err
	}
	p := b.pacts[body.Agreement]
	switch {
	case p == nil:
		return r, errUnknownAgreement
	case len(body.People) > MaxPeople || !slices.Equal(body.People, sortedIDs(body.People)) || body.At >= 1<<48 || len(s.Admin) > 0:
		return r, ErrMalformed
	}
	return parsedWord{key: keyOf(formRoll, body.Agreement[:]), number: body.At, apply: func() error {
		p.Roll, p.RollAt = body.People, time.UnixMilli(int64(body.At))
		return nil
	}}, s.verify(formRoll, p.Theirs.Root.ID(), p.Theirs.Border.PublicKey())
}

// readPerson decodes a statement that carries a partner's control object. It leaves signature
// checks to the partner's roster, which defers an object until its issuer is known.
func (b *Book) readPerson(w Word) (r parsedWord, err error) {
	network, p, payload, err := b.person(w)
	if err != nil {
		return r, err
	}
	key, number, ok := p.people.Place(payload)
	if id := w.ID(); !ok {
		key = id
	}
	return parsedWord{key: keyOf(formPerson, network[:], key[:]), number: number, partner: p, apply: func() error { return p.people.Apply(payload) }}, nil
}
