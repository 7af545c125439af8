package envelope

import (
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
)

// OpenEpoch opens a wrap: tag, header and payload are the bundle's. The epoch
// is usable at once and durable after Commit; only then may the bundle be
// consumed. A wrap of an epoch already held is opened again and changes
// nothing (EpochInfo.Known).
//
// ErrUnknownSender: keep the bundle and try again when certificates arrive.
// ErrNoPrekey: the secret was destroyed on schedule; publish Prekeys.
// ErrOpening: keep the bundle. An opening is opened here too.
// ErrUnsupported: an operation of a later version.
// ErrWrongSecret: the issuer gave this device another secret than the others;
// the error has the proof.
func (k *Keyring) OpenEpoch(tag identity.Tag, header, payload []byte) (EpochInfo, error) {
	k.lock()
	defer k.mu.Unlock()
	if _, ok := k.expected[tag]; ok {
		return k.openOpening(tag, header, payload)
	}
	number, ok := k.prekeys.Number(tag)
	if !ok {
		return EpochInfo{}, fmt.Errorf("envelope: open epoch: %w", ErrNotForUs)
	}
	in, err := k.openWith(number, header, payload)
	if err != nil {
		return EpochInfo{}, err
	}
	defer in.clear()
	if in.epoch.roster == nil && k.epochs.byID[in.epoch.id] == nil {
		return EpochInfo{}, k.expect(in.wrapped, in.epoch.op.Issuer)
	}
	info, err := k.adopt(in)
	if err == nil && number&prekey.ReplyBit != 0 {
		err = k.spendReply(number, info.ID)
	}
	if err != nil {
		return EpochInfo{}, err
	}
	info.Number, info.PurgeKey = number, in.purge
	return info, nil
}

// adopt keeps an authentic epoch, unless it is held or not permitted.
func (k *Keyring) adopt(in *incoming) (EpochInfo, error) {
	known := k.epochs.byID[in.epoch.id]
	if known == nil {
		if err := k.self.permit(in.epoch); err != nil {
			return EpochInfo{}, err
		}
		if err := k.join(in); err != nil {
			return EpochInfo{}, err
		}
		known = in.epoch
	}
	if err := k.epochs.keepShare(known, in.share); err != nil {
		return EpochInfo{}, err
	}
	info := k.epochs.info(known)
	if info.Known = known != in.epoch; !info.Known && k.self.passes(in.epoch) {
		info.Secret = in.epoch.toPass(in.wrapped)
	}
	return info, nil
}

// openWith opens a wrap with the secret of a prekey.
func (k *Keyring) openWith(number uint32, header, payload []byte) (*incoming, error) {
	err := fmt.Errorf("envelope: open epoch: %w", ErrNoPrekey)
	for seed, miss := range k.prekeys.Seeds(number) {
		if miss != nil {
			return nil, miss
		}
		var in *incoming
		in, err = k.self.openWrap(number, seed, header, payload)
		clear(seed[:])
		if !errors.Is(err, ErrForged) {
			return in, err
		}
	}
	return nil, err
}

// permit asks whether an epoch that is authentic may be used.
func (s *Self) permit(e *epoch) error {
	if err := s.permitGroup(e); err != nil {
		return err
	}
	if err := s.permitBorder(e); err != nil {
		return err
	}
	if s.Permit == nil {
		return nil
	}
	if err := s.Permit(slices.Clone(e.roster), e.op.Sent); err != nil {
		return fmt.Errorf("envelope: open epoch: %w", err)
	}
	return nil
}

// An incoming epoch: authenticated, not yet kept.
type incoming struct {
	epoch   *epoch
	wrapped key
	share   []byte
	reply   []byte
	purge   PurgeKey
}

func (in *incoming) clear() {
	in.wrapped = key{}
	clear(in.share)
}

// openWrap opens a wrap and believes it only when seal, signature, path and
// authorisation hold. It changes nothing.
func (s *Self) openWrap(number uint32, seed key, header, payload []byte) (*incoming, error) {
	if len(payload) < encSize+aeadExtra || len(payload) > MaxPayload || len(header) == 0 || len(header) > MaxHeader {
		return nil, malformed(fmt.Sprintf("open epoch: payload of %d bytes, header of %d", len(payload), len(header)))
	}
	enc := payload[:encSize]
	w, err := decapsulate(s.Network, s.Device, number, seed, enc)
	if err != nil {
		return nil, err
	}
	plain, err := w.frameKey().open(payload[encSize:], frameAAD(header))
	if err != nil {
		return nil, forged("open epoch: seal")
	}
	f, err := parseFrame(plain)
	if err != nil {
		return nil, err
	}
	e, err := s.readStart(f)
	if err != nil {
		return nil, err
	}
	from := e.op.Issuer
	signer, err := s.issuer(e)
	if err == nil && f.Passer != nil {
		from, signer, err = s.passer(e, signer, f)
	}
	if err != nil {
		return nil, err
	}
	leaf := wrapLeaf(s.Device, number, header, enc, f.Secret, f.rest())
	root, ok := climb(leaf, f.Path, int(f.Leaf), int(f.Leaves))
	if !ok || !signer.Verify(identity.DomainEpoch, epochSigned(e.hash, root), f.Signature) {
		return nil, forged("open epoch: signature")
	}
	e.proof = append(root[:], f.Signature...)
	opener := w.secretKey(e.hash, from, s.Device)
	wrapped, ok := e.op.unwrap(e.hash, from, s.Device, opener, f.Secret)
	switch {
	case f.Passer != nil && !ok:
		return nil, forged("open epoch: not its secret was passed on")
	case f.Passer != nil:
		e.proof, f.Share = f.Issued, nil
	case !ok: // and the issuer has signed it
		return nil, wrongSecret(e, s.Device, number, header, enc, f, opener)
	}
	return &incoming{epoch: e, wrapped: wrapped, share: f.Share, reply: f.Reply, purge: w.purge()}, nil
}

// readStart reads operation and roster of a frame and checks that they fit
// each other and this device. The roster is nil if it is in an opening.
func (s *Self) readStart(f frame) (*epoch, error) {
	op, err := ParseOp(f.Op)
	if err != nil {
		return nil, err
	}
	if !s.readable(op) || len(op.Parents) > 0 || op.Kind != OpLarge && (op.Transport != TransportCold || f.Roster == nil) {
		return nil, fmt.Errorf("envelope: open epoch: operation %d by transport %d: %w", op.Kind, op.Transport, ErrUnsupported)
	}
	hash := hashOp(s.realm(op), f.Op)
	if op.Kind == OpLarge && !op.committed() {
		return nil, malformed("open epoch: no hash of the secret")
	}
	if f.Roster == nil {
		return &epoch{id: hash.epoch(), op: op, hash: hash}, nil
	}
	ros, err := parseRoster(f.Roster)
	if err != nil {
		return nil, err
	}
	e := &epoch{
		id: hash.epoch(), op: op, opRaw: f.Op, hash: hash, roster: ros, slot: ros.slot(s.Device), members: map[int]*chains{},
	}
	if hashRoster(f.Roster) != op.RosterHash {
		return nil, forged("open epoch: roster is not the one signed")
	}
	if e.slot < 0 || ros[e.slot].User != s.User {
		return nil, forged("open epoch: this device is not in the roster")
	}
	return e, nil
}

// issuer returns the key of the device that started an epoch, if it was
// entitled to.
func (s *Self) issuer(e *epoch) (identity.PublicKey, error) {
	if e.roster == nil { // the rest is checked with the opening
		d, known := s.Lookup.Device(e.op.Issuer)
		if !known {
			return d.Key, &UnknownDevice{e.op.Issuer}
		}
		return d.Key, nil
	}
	slot := e.roster.slot(e.op.Issuer)
	if slot < 0 || e.op.Issuer == s.Device || e.roster[slot].Flags&MemberCompliance != 0 {
		return identity.PublicKey{}, forged("open epoch: issuer is not a sending member")
	}
	if err := s.named(e); err != nil {
		return identity.PublicKey{}, err
	}
	for i, m := range e.roster {
		d, known := s.Lookup.Device(m.Device)
		switch {
		case known && d.User != m.User:
			return identity.PublicKey{}, forged("open epoch: a device of another user in the roster")
		case i == slot && !known:
			return identity.PublicKey{}, &UnknownDevice{m.Device}
		case i == slot && d.Key.DeviceID() != m.Device:
			return identity.PublicKey{}, forged("open epoch: key of another device")
		}
	}
	d, _ := s.Lookup.Device(e.op.Issuer)
	return d.Key, nil
}

// join keeps an epoch that was opened for the first time.
func (k *Keyring) join(in *incoming) error {
	e := in.epoch
	if err := k.epochs.makeRoom(e.op, e.roster); err != nil {
		return err
	}
	e.learned = k.age.Now
	if err := k.epochs.keep(e, expand(epochSecret(in.wrapped, nil, e.hash, e.op.RosterHash))); err != nil {
		return err
	}
	if in.reply != nil {
		k.replies.keep(e.op.Issuer, in.reply, k.now())
	}
	k.epochs.add(e)
	return k.epochs.supersede(e.op.Conversation)
}
