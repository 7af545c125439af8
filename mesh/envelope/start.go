package envelope

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
)

// A Recipient is a device to be in an epoch.
type Recipient struct {
	User      identity.UserID
	Device    identity.DeviceID
	DeviceKey identity.PublicKey
	Prekey    *identity.PrekeyBundle // see prekey.Choose; not needed if the device gave a reply key
	Flags     MemberFlags
	Abroad    Abroad // zero: of this network
	// Absent makes an archive user a member without a wrap. It then needs a SpareKey for each message.
	Absent bool
}

// EpochOptions say what kind of epoch to start.
type EpochOptions struct {
	// Header makes the bundle header for a wrap: the tag is where it goes, the
	// purge key is what the header commits to. The wrap is sealed to these
	// bytes, so the bundle must carry exactly them. It is called with the
	// keyring unlocked.
	Header func(tag identity.Tag, purge PurgeKey) ([]byte, error)
	// Group is the conversation, unless it is a direct one.
	Group identity.Conversation
	// Border is set if the conversation is with another network.
	Border identity.NetworkID
	// Standby makes a group's epoch ahead of need: the one in use goes on serving for so long, at
	// most MaxStandby. It does not if the new epoch has a member more.
	Standby time.Duration

	// ReplyKeys makes StartEpoch attach a reply key of 1.2 kB to each wrap.
	//
	// Deprecated: use [Keyring.OfferReply]. Release 1 keeps a key from a wrap on disk.
	ReplyKeys bool
}

// A Wrap is the start of an epoch for one device, to be sent as a bundle of
// its own. Payload and Header together are what the device opens.
type Wrap struct {
	Device   identity.DeviceID
	Tag      identity.Tag
	Header   []byte
	Payload  []byte
	PurgeKey PurgeKey // the device gets it too
	Number   uint32   // of the prekey used
	NoFS     bool     // made for the last resort: tell the sender
	Stale    bool     // the prekey was past its end
}

// An EpochInfo describes an epoch.
type EpochInfo struct {
	ID           EpochID
	Conversation ConversationID
	Group        identity.Conversation // zero: a direct conversation
	Border       identity.NetworkID    // zero: within this network
	Issuer       identity.DeviceID
	Sent         uint64 // hlc of the issuer, milliseconds since 1970
	Members      []Member
	Slot         int           // this device's place in Members
	Age          time.Duration // since this device learnt of it
	Due          bool          // time to start the next one
	Superseded   bool          // a newer one is in use
	Large        bool          // of StartLarge
	Unused       bool          // started here and never written in: its wraps may not all be out
	Worn         bool          // Due, or soon to be: time to make the next one ahead
	Reset        bool          // Due whatever its age and use: nothing more may be sent in it
	Stale        bool          // so old that the other members may have destroyed it
	HasSuccessor bool          // it is in use only while a later one is on standby
	Positions    int           // the longest live chain seen since the keyring was loaded

	// What only OpenEpoch fills in.
	Known    bool         // it was held already
	Number   uint32       // of the prekey the wrap was made for; 0 is the last resort
	PurgeKey PurgeKey     // of the wrap
	Secret   *EpochSecret // to be given to PassOn; nil if nobody needs it
	Opening  bool         // the bundle is for many, and has no purge key

	// Deprecated: use Group and Large.
	Kind OpKind
}

// StartEpoch makes an epoch of a conversation. All recipients of a direct one
// belong to at most two users, this device's one of them. It is durable when
// StartEpoch returns. The caller must submit every wrap before the first
// Draft; an epoch in which nothing was drafted is not offered by EpochFor
// after a restart, so that half an epoch is never used.
func (k *Keyring) StartEpoch(to []Recipient, opts EpochOptions) (EpochID, []Wrap, error) {
	s, err := k.prepare(to, opts)
	if err != nil {
		return EpochID{}, nil, err
	}
	defer s.clear()
	if opts.ReplyKeys {
		if err := k.attachReplyKeys(s.outgoing); err != nil {
			return EpochID{}, nil, err
		}
	}
	if err := s.exchange(k, opts); err != nil {
		return EpochID{}, nil, err
	}
	wraps, err := s.wrapAll(k)
	if err != nil {
		return EpochID{}, nil, err
	}
	if err := k.begin(s, nil); err != nil {
		return EpochID{}, nil, err
	}
	return s.id, wraps, nil
}

// begin makes an epoch of this device durable, with the tree that it deals.
func (k *Keyring) begin(s *starting, tree []byte) error {
	k.lock()
	defer k.mu.Unlock()
	e := s.epoch
	e.pending, e.learned = true, k.age.Now
	if err := errors.Join(k.epochs.keep(e, s.keys), k.epochs.keepShare(e, tree)); err != nil {
		return err
	}
	if err := k.box.Commit(); err != nil {
		return err
	}
	k.epochs.add(e)
	if e.op.Kind != OpLarge && s.once() {
		return k.epochs.noteOnce(e.id)
	}
	return nil
}

// A starting is an epoch in the making.
type starting struct {
	*epoch
	wrapped  key // what the wraps carry
	keys     epochKeys
	outgoing []*outgoing
	issued   []byte // set if the epoch is another device's: see PassOn
}

// outgoing is one wrap in the making.
type outgoing struct {
	to      Recipient
	number  uint32
	public  []byte
	wrap    Wrap
	enc     []byte
	wrapper wrapper
	secret  []byte // sealed
	reply   []byte // see EpochOptions.ReplyKeys
}

// once tells whether nothing but reply keys was used, archive readers apart.
func (s *starting) once() bool {
	return !slices.ContainsFunc(s.outgoing, func(o *outgoing) bool { return o.number&prekey.ReplyBit == 0 && o.to.Flags&MemberCompliance == 0 })
}

func (s *starting) clear() {
	clear(s.wrapped[:])
	s.keys = epochKeys{}
}

// prepare checks the recipients, fixes operation and roster and sets reply
// keys aside.
func (k *Keyring) prepare(to []Recipient, opts EpochOptions) (*starting, error) {
	op, ros, err := k.self.firstOp(to, opts)
	if err != nil {
		return nil, err
	}
	k.lock()
	defer k.mu.Unlock()
	if err := k.epochs.makeRoom(op, ros); err != nil {
		return nil, err
	}
	op.Transport = TransportCold
	k.epochs.planStandby(&op, opts.Standby)
	return k.draw(op, ros, to)
}

// firstOp returns the roster of a new epoch, and its operation as far as that follows from it.
func (s *Self) firstOp(to []Recipient, opts EpochOptions) (op Op, ros roster, err error) {
	if opts.Header == nil {
		return op, nil, errors.New("envelope: start epoch: no header function")
	}
	if err := s.checkAbroad(to, opts.Border); err != nil {
		return op, nil, err
	}
	members := []Member{{User: s.User, Device: s.Device}}
	for _, r := range to {
		members = append(members, Member{r.User, r.Device, r.Flags})
	}
	if ros, err = newRoster(members); err != nil {
		return op, nil, fmt.Errorf("envelope: start epoch: %w", err)
	}
	if len(ros) > maxDirect && opts.Group.Kind == identity.Direct {
		return op, nil, fmt.Errorf("envelope: start epoch: %d devices in a conversation, at most %d: %w", len(ros), maxDirect, ErrTooLarge)
	}
	if op, err = s.conversationOf(ros, opts); err != nil {
		return op, nil, fmt.Errorf("envelope: start epoch: %w", err)
	}
	op.Issuer, op.RosterHash = s.Device, hashRoster(ros.encode())
	return op, ros, nil
}

// draw completes an operation with a new secret, which is to be wrapped for some.
func (k *Keyring) draw(op Op, ros roster, wrapFor []Recipient) (s *starting, err error) {
	s = &starting{}
	if s.outgoing, err = k.outgoing(wrapFor); err != nil {
		return nil, err
	}
	op.Sent = k.epochs.nextSent(op.Conversation)
	rand.Read(op.Nonce[:])
	rand.Read(s.wrapped[:])
	op.Commit = commitment(s.wrapped)
	if s.epoch, err = k.self.newEpoch(op, ros); err != nil {
		return nil, err
	}
	s.keys = expand(epochSecret(s.wrapped, nil, s.hash, op.RosterHash))
	return s, nil
}

// nextSent dates a new epoch of a conversation: now, or just after the newest
// one that is known, if a clock stood ahead when that was made. Otherwise the
// new one would be old at birth, and so would the next.
func (t *epochTable) nextSent(c ConversationID) uint64 {
	now := uint64(max(0, t.now().UnixMilli()))
	if es := t.conversations[c]; len(es) > 0 && es[len(es)-1].op.Sent >= now {
		return max(es[len(es)-1].op.Sent+1, es[len(es)-1].op.Sent) // the largest number has no successor: see order
	}
	return now
}

func (s *Self) newEpoch(op Op, ros roster) (*epoch, error) {
	raw, err := op.encode()
	if err != nil {
		return nil, err
	}
	hash := hashOp(s.realm(op), raw)
	return &epoch{
		id: hash.epoch(), op: op, opRaw: raw, hash: hash, roster: ros, slot: ros.slot(s.Device), members: map[int]*chains{},
	}, nil
}

// direct returns the conversation of a roster of one or two users; compliance
// readers do not count.
func (s *Self) direct(op Op, r roster) (ConversationID, error) {
	users := r.users()
	if len(users) == 0 || len(users) > 2 {
		return ConversationID{}, forged("a direct conversation has one or two users")
	}
	return DirectConversation(s.realm(op), users[0], users[len(users)-1]), nil
}

func (k *Keyring) outgoing(to []Recipient) (out []*outgoing, err error) {
	now := k.now()
	for _, r := range to {
		if r.Absent {
			continue
		}
		o := &outgoing{to: r}
		if err := k.choose(o, now); err != nil {
			return nil, err
		}
		out = append(out, o)
	}
	return out, nil
}

// InboxTag returns a tag that the node of a device of this network serves.
func (k *Keyring) InboxTag(d identity.DeviceID) identity.Tag {
	return identity.InboxTag(k.tagKey(), d, 0)
}

// choose takes the reply key of a recipient if there is one, else the prekey.
func (k *Keyring) choose(o *outgoing, now time.Time) error {
	if reply, ok := k.replies.take(o.to, now); ok {
		o.number, o.public = reply.number, reply.public
		return nil
	}
	p := o.to.Prekey
	if p == nil || p.KEM != prekey.KEMID || p.Device != o.to.Device || !p.Verify(k.self.networkOf(o.to), o.to.DeviceKey) {
		return fmt.Errorf("envelope: start epoch: %w", ErrPrekey)
	}
	o.number, o.public = p.Number, p.Public
	o.wrap.NoFS = p.Number == 0
	o.wrap.Stale = !p.NotAfter.After(now)
	return nil
}

// exchange runs the KEM with every recipient, asks for the headers and seals
// the secrets.
func (s *starting) exchange(k *Keyring, opts EpochOptions) (err error) {
	for _, o := range s.outgoing {
		if o.enc, o.wrapper, err = encapsulate(k.self.networkOf(o.to), o.to.Device, o.number, o.public); err != nil {
			return err
		}
		o.wrap.Device, o.wrap.Number = o.to.Device, o.number
		o.wrap.Tag = identity.InboxTag(cmp.Or(o.to.Abroad.TagKey, k.tagKey()), o.to.Device, o.number)
		o.wrap.PurgeKey = o.wrapper.purge()
		if o.wrap.Header, err = opts.Header(o.wrap.Tag, o.wrap.PurgeKey); err != nil {
			return fmt.Errorf("envelope: start epoch: header: %w", err)
		}
		if len(o.wrap.Header) == 0 || len(o.wrap.Header) > MaxHeader {
			return fmt.Errorf("envelope: start epoch: header of %d bytes, want 1 to %d: %w", len(o.wrap.Header), MaxHeader, ErrTooLarge)
		}
		o.secret = o.wrapper.secretKey(s.hash, k.self.Device, o.to.Device).
			seal(nil, s.wrapped[:], secretAAD(s.hash, k.self.Device, o.to.Device, s.op.RosterHash))
	}
	return nil
}

func (k *Keyring) tagKey() [32]byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.self.TagKeys[0]
}

// wrapAll signs the tree over all wraps and seals the frames.
func (s *starting) wrapAll(k *Keyring) (wraps []Wrap, err error) {
	leaves := make([]treeHash, len(s.outgoing))
	for i, o := range s.outgoing {
		leaves[i] = wrapLeaf(o.to.Device, o.number, o.wrap.Header, o.enc, o.secret, o.reply)
	}
	levels, root := [][]treeHash(nil), treeHash{}
	if len(leaves) > 0 { // else a user with a single device writes notes
		levels = treeLevels(leaves)
		root = levels[len(levels)-1][0]
	}
	sig := k.self.Key.Sign(identity.DomainEpoch, epochSigned(s.hash, root))
	s.proof = append(root[:], sig[:]...)
	f := frame{Op: s.opRaw, Roster: s.roster.encode(), Leaves: uint64(len(leaves)), Signature: sig[:]}
	if s.issued != nil {
		f.Passer, f.Issued = k.self.Device[:], s.issued
	}
	for i, o := range s.outgoing {
		f.Leaf, f.Path, f.Secret, f.Reply = uint64(i), treePath(levels, i), o.secret, o.reply
		if err := o.seal(f, k.self.Padding); err != nil {
			return nil, err
		}
		wraps = append(wraps, o.wrap)
	}
	return wraps, nil
}

func (o *outgoing) seal(f frame, p Padding) error {
	plain, err := f.encode(p)
	if err == nil {
		o.wrap.Payload = o.wrapper.frameKey().seal(slices.Clip(o.enc), plain, frameAAD(o.wrap.Header))
	}
	return err
}

// keep puts a new epoch into vault and records: its tag, header and control
// keys and the start of every chain. The epoch's secret and root are not kept,
// nor the carry: direct epochs have no children.
func (t *epochTable) keep(e *epoch, keys epochKeys) error {
	e.tag, e.header = keys.tag, keys.header
	if err := t.keepChains(e, keys); err != nil {
		return err
	}
	if err := t.box.Put(t.box.epochID(e.id), keys.tag[:], keys.header[:], keys.control[:]); err != nil {
		return err
	}
	return t.putRecord(e)
}

func (t *epochTable) keepChains(e *epoch, keys epochKeys) error {
	if e.op.Kind == OpLarge {
		return t.box.Put(t.box.seedID(e.id, top), keys.root[:])
	}
	for slot, m := range e.roster {
		c := e.member(slot)
		c.mail.key, c.live.key = keys.chainStart(m.Device, false), keys.chainStart(m.Device, true)
		c.loaded = true
		if err := c.putFrontier(t.box); err != nil {
			return err
		}
	}
	return nil
}
