package envelope

import (
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// An epoch of a large group does not send its roster to each device, and its secret
// takes the cheapest way to each. See LARGE.md.

// LargeOptions say how to start an epoch of a large group.
type LargeOptions struct {
	EpochOptions
	// Holders are the users who remove others. Their devices get the whole tree, if one is dealt.
	Holders []identity.UserID
	// Warm has for some devices the epoch of a direct conversation in which the caller writes to them.
	// All who are in that are among the recipients.
	Warm map[identity.DeviceID]EpochID
}

// A Start is all that must be sent for an epoch of a large group, before the first Draft.
type Start struct {
	ID        EpochID
	Transport Transport
	Wraps     []Wrap
	// Step is the body of a message of TypeStart to be sealed in epoch In; nil if there is none.
	Step []byte
	In   EpochID
	// Secret is the body of a message of TypeStart to each of Warm.
	Secret []byte
	Warm   []identity.DeviceID
	// Opening is a bundle for all of Warm and Wraps; nil if those have the roster in them.
	Opening *Wrap
}

// rosterInline is up to how many wraps have the roster in them, in place of an opening.
const rosterInline = 2

// A plan is by which ways the secret of an epoch goes.
type plan struct {
	transport Transport
	from      *epoch // in which the step is sealed
	tree      key    // of from, or the one that is dealt
	aged      time.Duration
	direct    []*epoch // whose chains carry the secret in the step
	pairs     []byte
	warm      []identity.DeviceID
	cold      []Recipient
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
	apart := len(p.warm) > 0 || len(p.cold) > rosterInline
	if apart {
		if out.Opening, err = s.opening(k.self.Padding, opts.EpochOptions); err != nil {
			return Start{}, err
		}
	}
	if err := s.exchange(k, opts.EpochOptions); err != nil {
		return Start{}, err
	}
	if out.Wraps, err = s.wrapEach(k, p.tree, apart); err != nil {
		return Start{}, err
	}
	return out, k.begin(s, p.tree[:])
}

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
	p := k.epochs.plan(op.Conversation, ros, to, opts.Warm)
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

// plan chooses the cheapest ways. An epoch that is due is followed by a cold one, so that
// keys which have got out are worth nothing for longer than RefreshAge.
func (t *epochTable) plan(c ConversationID, ros roster, to []Recipient, warm map[identity.DeviceID]EpochID) *plan {
	cold := &plan{transport: TransportCold, cold: to}
	newest := t.newest(c)
	if newest != nil && t.due(newest) {
		return cold
	}
	p := &plan{transport: TransportWarm}
	if newest != nil {
		p.aged = t.aged(newest)
	}
	if newest != nil && !t.spent(newest) && newest.roster.within(ros) {
		p = &plan{transport: TransportParent, from: newest, aged: t.aged(newest)}
	} else if e, tree := t.usableTree(c, ros); e != nil {
		p = &plan{transport: TransportSubtree, from: e, tree: tree, aged: t.aged(e)}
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
	if 2*len(p.cold) > len(to) { // for little more all get a new tree
		return cold
	}
	if p.transport == TransportPairs && p.direct == nil {
		p.transport, p.from = TransportWarm, nil
	}
	return p
}

// usableTree returns the newest epoch with a tree, if this device has the whole of it
// and nobody else does who is not in ros.
func (t *epochTable) usableTree(c ConversationID, ros roster) (*epoch, key) {
	for _, e := range slices.Backward(t.conversations[c]) {
		if e.pending || !e.op.dealt() {
			continue
		}
		out := func(slot uint16) bool { return int(slot) >= len(e.roster) || !ros.has(e.roster[slot]) }
		if e.refresh || t.spent(e) || t.aged(e) >= RefreshAge || out(uint16(e.roster.slot(e.op.Issuer))) || slices.ContainsFunc(e.op.Holders, out) {
			break
		}
		if tree, err := t.treeKey(e, wholeTree); err == nil {
			return e, tree
		}
		break
	}
	return nil, key{}
}

// step makes the body that starts the epoch for the members of an earlier one.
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
	in := make([]bool, len(p.from.roster))
	for slot, m := range p.from.roster {
		in[slot] = s.roster.has(m)
	}
	body.Seals = p.from.sealUnder(p.tree, in, s.id, s.wrapped)
	return identity.Marshal(body)
}

// opening makes the bundle in which those who get the secret alone find the rest.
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

// wrapEach signs each wrap by itself: that is shorter than a path.
func (s *starting) wrapEach(k *Keyring, tree key, apart bool) (wraps []Wrap, err error) {
	f := frame{Op: s.opRaw, Leaves: 1}
	if !apart {
		f.Roster = s.roster.encode()
	}
	for _, o := range s.outgoing {
		if f.Secret = o.secret; s.op.dealt() {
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
