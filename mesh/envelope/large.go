package envelope

import (
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// This file starts an epoch (key period) of a large group. An epoch is defined by an operation,
// a record that the starting device signs, and by a roster (member list). Together they are
// called the opening. To save bytes, the opening is not sent to each device separately, and the
// epoch's secret reaches each device in the cheapest of three ways:
//   - in a step, a single message to the whole group, sent in an earlier epoch;
//   - warm, as a message in an existing direct conversation;
//   - cold, in a wrap, which encrypts the secret to the device's prekey.
//
// A cold start for all members also deals (distributes) a key tree: a set of keys with which a
// later message can be encrypted for any subset of the members.
//
// A step carries the secret in one of three forms:
//   - TransportParent: as it is, if no member of the earlier epoch has been removed;
//   - TransportSubtree: encrypted under keys of the key tree that the removed members lack;
//   - TransportPairs: as a list of pairs. A pair is the secret, encrypted with the next message
//     key of this device's direct conversation with a remaining member.
//
// See LARGE.md.

// LargeOptions configures the start of a large group's epoch.
type LargeOptions struct {
	EpochOptions
	// Holders are the users who may remove members. If a key tree is dealt, their devices get
	// its master key.
	Holders []identity.UserID
	// Warm maps a device to the current epoch of the caller's direct conversation with that
	// device. Every member of that direct epoch must be a recipient of the new epoch too.
	Warm map[identity.DeviceID]EpochID
	// Deal makes the start cold, so that it deals a key tree, even if another transport is cheaper.
	Deal bool
}

// A Start holds everything that must be sent for a large group's epoch before the first Draft.
type Start struct {
	ID        EpochID
	Transport Transport
	Wraps     []Wrap
	// Step is the body of the step, a TypeStart message to the group, or nil if there is no
	// step. Seal it in the earlier epoch that the field In names.
	Step []byte
	In   EpochID
	// Secret is the body of a TypeStart message to send directly to each device in Warm.
	Secret []byte
	Warm   []identity.DeviceID
	// Opening is one bundle with the operation and roster, for the recipients of Secret and
	// Wraps. It is nil if the wraps contain the roster.
	Opening *Wrap
}

// maxWrapsWithRoster is the most wraps for which the roster is put into each wrap. With more, a
// separate opening is sent.
const maxWrapsWithRoster = 2

// A plan records how an epoch's secret reaches each device.
type plan struct {
	transport Transport
	from      *epoch              // the earlier epoch in which the step is sealed, or nil
	tree      key                 // master key of that epoch's key tree, or of the newly dealt tree
	aged      time.Duration       // age of the key material that the new epoch inherits
	direct    []*epoch            // for TransportPairs: the epochs of the direct conversations that each get a pair
	pairs     []byte              // for TransportPairs: the encoded pairs
	warm      []identity.DeviceID // devices that get the secret in a direct message
	cold      []Recipient         // devices that get a wrap
}

// StartLarge is StartEpoch for a large group.
func (k *Keyring) StartLarge(to []Recipient, opts LargeOptions) (Start, error) {
	s, p, err := k.prepareLarge(to, opts)
	if err != nil {
		return Start{}, err
	}
	defer s.clear()
	defer clear(p.tree[:])
	signed, err := k.SignOp(s.op)
	if err != nil {
		return Start{}, err
	}
	s.proof = signed.Raw[len(s.opRaw):]
	out := Start{ID: s.id, Transport: p.transport, Warm: p.warm}
	if p.from != nil {
		out.In = p.from.id
		if out.Step, err = s.step(p); err != nil {
			return Start{}, err
		}
	}
	if len(p.warm) > 0 {
		if out.Secret, err = identity.Marshal(startBody{Epoch: s.id[:], Secret: s.wrapped[:]}); err != nil {
			return Start{}, err
		}
	}
	separateOpening := len(p.warm) > 0 || len(p.cold) > maxWrapsWithRoster
	if separateOpening {
		if out.Opening, err = s.opening(k.self.Padding, opts.EpochOptions); err != nil {
			return Start{}, err
		}
	}
	if err := s.exchange(k, opts.EpochOptions); err != nil {
		return Start{}, err
	}
	if out.Wraps, err = s.wrapEach(k, p.tree, separateOpening); err != nil {
		return Start{}, err
	}
	return out, k.begin(s, p.tree[:])
}

// prepareLarge plans the transports, and creates the new epoch's operation and secret.
func (k *Keyring) prepareLarge(to []Recipient, opts LargeOptions) (*starting, *plan, error) {
	if opts.Group.Kind == identity.Direct || len(to) < 2 {
		return nil, nil, fmt.Errorf("envelope: start epoch: no large group: %w", ErrMalformed)
	}
	op, ros, err := k.self.firstOp(to, opts.EpochOptions)
	if err != nil {
		return nil, nil, err
	}
	k.lock()
	defer k.mu.Unlock()
	op.Kind = OpLarge
	if err := k.epochs.makeRoom(op, ros); err != nil {
		return nil, nil, err
	}
	p := &plan{transport: TransportCold, cold: to}
	if !opts.Deal {
		p = k.epochs.plan(op.Conversation, ros, to, opts.Warm)
	}
	k.epochs.planStandby(&op, opts.Standby)
	op.Transport, op.Aged = p.transport, uint32(p.aged/time.Second)
	if op.dealt() {
		rand.Read(p.tree[:])
		for slot, m := range ros {
			if len(op.Holders) < MaxHolders && m.Device != k.self.Device && m.Flags&MemberCompliance == 0 && slices.Contains(opts.Holders, m.User) {
				op.Holders = append(op.Holders, uint16(slot))
			}
		}
	}
	s, err := k.draw(op, ros, p.cold)
	if err == nil {
		p.pairs, err = k.epochs.sealPairs(p.direct, s.id, s.wrapped)
	}
	return s, p, err
}

// plan chooses the cheapest transports. If the group's newest epoch is due for a refresh of its
// keys, plan chooses a cold start, so that leaked keys are useless after RefreshAge. A removal
// may still use a key tree, which has an age of its own.
func (t *epochTable) plan(c ConversationID, ros roster, to []Recipient, warm map[identity.DeviceID]EpochID) *plan {
	cold := &plan{transport: TransportCold, cold: to}
	newest := t.newest(c)
	dealt, tree := t.usableTree(c, ros)
	if newest != nil && t.due(newest) {
		cheapRemoval := dealt != nil && !newest.refresh && !newest.roster.within(ros)
		if !cheapRemoval {
			return cold
		}
	}
	p := &plan{transport: TransportWarm}
	if newest != nil {
		p.aged = t.aged(newest)
	}
	if newest != nil && !t.spent(newest) && newest.roster.within(ros) {
		p = &plan{transport: TransportParent, from: newest, aged: t.aged(newest)}
	} else if dealt != nil {
		p = &plan{transport: TransportSubtree, from: dealt, tree: tree, aged: t.aged(dealt)}
	} else if newest != nil && !t.spent(newest) {
		p.transport, p.from = TransportPairs, newest
	}
	for _, r := range to {
		direct := t.byID[warm[r.Device]]
		switch stays := p.from != nil && p.from.roster.has(Member{r.User, r.Device, r.Flags}); {
		case stays && p.transport != TransportPairs:
		case direct == nil || t.spent(direct):
			p.cold = append(p.cold, r)
		case !stays:
			p.warm = append(p.warm, r.Device)
		case !slices.Contains(p.direct, direct):
			p.direct = append(p.direct, direct)
		}
	}
	if 2*len(p.cold) > len(to) { // a cold start costs little more, and deals a new tree to all
		return cold
	}
	if p.transport == TransportPairs && p.direct == nil {
		p.transport, p.from = TransportWarm, nil
	}
	return p
}

// step returns the message body that starts the epoch for the members of an earlier one.
func (s *starting) step(p *plan) ([]byte, error) {
	o := opening{Op: s.opRaw, Signature: s.proof[len(treeHash{}):]}
	o.Gone, o.Come = s.roster.since(p.from.roster)
	fields, err := identity.Marshal(o)
	if err != nil {
		return nil, err
	}
	body := startBody{Epoch: s.id[:], Opening: s.wrapped.openingKey().seal(nil, fields, identity.LabelOpening.Prefix())}
	switch p.transport {
	case TransportParent:
		body.Secret = s.wrapped[:]
		return identity.Marshal(body)
	case TransportPairs:
		body.Pairs, body.Gone = p.pairs, o.Gone
		return identity.Marshal(body)
	}
	included := make([]bool, len(p.from.roster))
	for slot, m := range p.from.roster {
		included[slot] = s.roster.has(m)
	}
	body.Seals = p.from.sealUnder(p.tree, included, s.id, s.wrapped)
	return identity.Marshal(body)
}

// opening returns the bundle with the operation and roster, for devices that receive only the secret.
func (s *starting) opening(padding Padding, opts EpochOptions) (w *Wrap, err error) {
	w = &Wrap{Tag: s.wrapped.openingTag()}
	rand.Read(w.PurgeKey[:])
	if w.Header, err = opts.Header(w.Tag, w.PurgeKey); err != nil {
		return nil, fmt.Errorf("envelope: start epoch: header: %w", err)
	}
	fields, err := identity.Marshal(opening{Op: s.opRaw, Signature: s.proof[len(treeHash{}):], Come: s.roster.encode()})
	if err != nil {
		return nil, err
	}
	plain, err := pad(padding, fields, nil)
	w.Payload = s.wrapped.openingKey().seal(nil, plain, openingAAD(w.Header))
	return w, err
}

// wrapEach seals the wraps and signs each one separately. StartEpoch instead signs the root of
// a Merkle tree over all wraps, and adds a Merkle path to each wrap. In a large group, that
// path would make each wrap longer.
func (s *starting) wrapEach(k *Keyring, tree key, separateOpening bool) (wraps []Wrap, err error) {
	f := frame{Op: s.opRaw, Leaves: 1}
	if !separateOpening {
		f.Roster = s.roster.encode()
	}
	for _, o := range s.outgoing {
		f.Secret = o.secret
		if s.op.dealt() {
			f.Share = s.share(tree, s.roster.slot(o.to.Device))
		}
		sig := k.self.Key.Sign(identity.DomainEpoch, epochSigned(s.hash, wrapLeaf(o.to.Device, o.number, o.wrap.Header, o.enc, o.secret, f.rest())))
		f.Signature = sig[:]
		if err := o.seal(f, k.self.Padding); err != nil {
			return nil, err
		}
		wraps = append(wraps, o.wrap)
	}
	return wraps, nil
}
