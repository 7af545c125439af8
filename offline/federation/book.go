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
	// MaxPacts is how many agreements a network makes in its life.
	MaxPacts = 256
	// maxPartnerBytes is how much of another network's people each node keeps.
	maxPartnerBytes = 8 << 20
	// maxParked is how many stored words may wait for their agreement.
	maxParked = 16384
)

// A Pact is an agreement as one of its networks knows it.
type Pact struct {
	Agreement
	Ours, Theirs Half
	Label        string
	Signed       time.Time
	Admin        identity.Certificate // who put it in force here
	Void         bool                 // that admin was removed
	People       *roster.Roster       // of the other network

	Parting    Word // by an admin of this network; nil if there is none
	TheyParted bool
	Roll       []identity.UserID // the other network's, by id
	RollAt     time.Time
}

// A Book has a network's agreements and its partners' people. It is the roster's Annex: it
// stores nothing, and is a function of the set of words. It is safe for concurrent use.
type Book struct {
	home  *roster.Roster
	clock identity.Clock
	log   *slog.Logger

	mu       sync.Mutex
	pacts    map[Sum]*Pact
	partners map[identity.NetworkID]*partner
	held     map[[16]byte]held // by the agent's key
	ids      map[WordID]bool   // of those
	parked   []Word
}

type partner struct {
	people *roster.Roster
	bytes  int
}

type held struct {
	id     WordID
	number uint64
	size   int
}

var _ roster.Annex = (*Book)(nil)

// NewBook makes the book of a roster that has had no object yet.
func NewBook(home *roster.Roster, clock identity.Clock, log *slog.Logger) *Book {
	b := &Book{home: home, clock: clock, log: log, pacts: map[Sum]*Pact{}, partners: map[identity.NetworkID]*partner{}, held: map[[16]byte]held{}, ids: map[WordID]bool{}}
	home.UseAnnex(b)
	return b
}

// Pacts returns all, the oldest first. Of those with one network the last one counts,
// unless it is void.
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

// Has tells whether a word is here.
func (b *Book) Has(id WordID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ids[id]
}

// A reading is a word whose signature holds.
type reading struct {
	key     [16]byte
	number  uint64
	revoked bool     // its signer is
	partner *partner // whose share it counts in
	apply   func() error
}

var errUnknown = fmt.Errorf("its agreement is not known here: %w", roster.ErrLater)

func keyOf(says byte, parts ...[]byte) [16]byte {
	sum := identity.Hash(identity.LabelSupersede, append([][]byte{{byte(roster.KindFederated), says}}, parts...)...)
	return [16]byte(sum[:16])
}

// Judge implements roster.Annex.
func (b *Book) Judge(body []byte) roster.Verdict {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(body) > 0 && body[0] == saysPerson {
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
	case r.revoked, known && r.number < old.number: // of two with one number the agent chooses
		v.Code, v.Err = roster.Superseded, roster.ErrSuperseded
	}
	return v
}

// judgePerson asks the roster of the word's network.
func (b *Book) judgePerson(w Word) roster.Verdict {
	network, p, payload, err := b.person(w)
	if errors.Is(err, roster.ErrLater) {
		return roster.Verdict{Code: roster.Later, Err: err}
	} else if err != nil {
		return roster.Verdict{Code: roster.Forged, Err: err}
	}
	v := p.people.Judge(payload)
	v.Key = keyOf(saysPerson, network[:], v.Key[:])
	switch {
	case v.Code != roster.Accept:
	case !roster.Crosses(v.Kind):
		v.Code, v.Err = roster.Forged, fmt.Errorf("an object of kind %d stays in its network: %w", v.Kind, roster.ErrForged)
	case p.bytes+len(w)-b.held[v.Key].size > maxPartnerBytes:
		v.Code, v.Err = roster.Later, fmt.Errorf("more than %d MiB of one network: %w", maxPartnerBytes>>20, roster.ErrLater)
	}
	v.Kind = roster.KindFederated // nothing of theirs goes before our mail
	return v
}

func (b *Book) person(w Word) (network identity.NetworkID, p *partner, payload []byte, err error) {
	if len(w) <= 1+len(network) {
		return network, nil, nil, ErrMalformed
	}
	network = identity.NetworkID(w[1:])
	if p = b.partners[network]; p == nil {
		return network, nil, nil, errUnknown
	}
	return network, p, p.people.Adopt(w[1+len(network):]), nil
}

// Apply implements roster.Annex.
func (b *Book) Apply(body []byte) (news bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	pacts := len(b.pacts)
	if news, err = b.apply(body); len(b.pacts) == pacts {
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
	if errors.Is(err, errUnknown) && len(b.parked) < maxParked {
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

// Keeps implements roster.Annex.
func (b *Book) Keeps(body []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(body) > 0 && body[0] == saysPerson {
		_, p, payload, err := b.person(body)
		return err == nil && p.people.Keeps(payload)
	}
	return b.ids[Word(body).ID()]
}

func (b *Book) read(w Word) (r reading, err error) {
	if len(w) == 0 {
		return r, ErrMalformed
	}
	switch w[0] {
	case saysStanding:
		return b.readStanding(w)
	case saysParting:
		return b.readParting(w)
	case saysRoll:
		return b.readRoll(w)
	case saysPerson:
		return b.readPerson(w)
	}
	return r, fmt.Errorf("a control message of a later version: %w", roster.ErrLater)
}

func (b *Book) readStanding(w Word) (r reading, err error) {
	var body standingWire
	s, err := unwrap(w[1:], &body)
	if err != nil {
		return r, err
	}
	p := &Pact{Label: body.Label, Signed: time.UnixMilli(int64(body.At))}
	if p.Admin, err = s.byAdmin(saysStanding, b.home.Root()); err != nil {
		return r, err
	}
	if p.Agreement, err = parseAgreement(body.Offer, body.Answer); err != nil {
		return r, err
	}
	var ours bool
	if p.Ours, p.Theirs, ours = p.Sides(b.home.Root().ID()); !ours || !ValidLabel(p.Label) || body.At >= 1<<48 {
		return r, ErrMalformed
	}
	sum := p.Sum()
	if b.pacts[sum] == nil && len(b.pacts) >= MaxPacts {
		return r, fmt.Errorf("more than %d agreements: %w", MaxPacts, roster.ErrLater)
	}
	return reading{key: keyOf(saysStanding, sum[:]), number: body.At, revoked: b.home.KeyRevoked(p.Admin.Key), apply: func() error {
		if old := b.pacts[sum]; old != nil {
			old.Label, old.Signed, old.Admin = p.Label, p.Signed, p.Admin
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

// readParting takes the word of a removed admin too: were it dropped, an agreement would
// come back on the nodes that hear of both late.
func (b *Book) readParting(w Word) (r reading, err error) {
	var body partingWire
	s, err := unwrap(w[1:], &body)
	if err != nil {
		return r, err
	}
	p := b.pacts[body.Agreement]
	if p == nil {
		return r, errUnknown
	}
	side, _, ok := p.Sides(body.Network)
	if !ok {
		return r, ErrMalformed
	}
	if _, err := s.byAdmin(saysParting, side.Root); err != nil {
		return r, err
	}
	return reading{key: keyOf(saysParting, body.Agreement[:], body.Network[:]), apply: func() error {
		if body.Network == b.home.Root().ID() {
			p.Parting = slices.Clone(w)
		} else {
			p.TheyParted = true
		}
		return nil
	}}, nil
}

func (b *Book) readRoll(w Word) (r reading, err error) {
	var body rollWire
	s, err := unwrap(w[1:], &body)
	if err != nil {
		return r, err
	}
	p := b.pacts[body.Agreement]
	switch {
	case p == nil:
		return r, errUnknown
	case len(body.People) > MaxPeople || !slices.Equal(body.People, byID(body.People)) || body.At >= 1<<48 || len(s.Admin) > 0:
		return r, ErrMalformed
	}
	return reading{key: keyOf(saysRoll, body.Agreement[:]), number: body.At, apply: func() error {
		p.Roll, p.RollAt = body.People, time.UnixMilli(int64(body.At))
		return nil
	}}, s.by(saysRoll, p.Theirs.Root.ID(), p.Theirs.Border.PublicKey())
}

// readPerson leaves the signatures to the roster, which has an object wait for its issuer.
func (b *Book) readPerson(w Word) (r reading, err error) {
	network, p, payload, err := b.person(w)
	if err != nil {
		return r, err
	}
	key, number, ok := p.people.Place(payload)
	if id := w.ID(); !ok {
		key = id
	}
	return reading{key: keyOf(saysPerson, network[:], key[:]), number: number, partner: p, apply: func() error { return p.people.Apply(payload) }}, nil
}
