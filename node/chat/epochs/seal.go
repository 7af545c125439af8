package epochs

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// A SealedBundle is a bundle that this device has encrypted, with the data to store about it.
type SealedBundle struct {
	Bundle bundle.Bundle
	Rec    history.SealedRecord
	Sole   bool // it has one reading device, which confirms delivery by purging the bundle from the mesh
	Form   envelope.Form
}

// Seal encrypts and signs one message in epoch e (the period of one key). The last argument is
// true for a live position.
func (ep *Epochs) Seal(e envelope.EpochID, p bundle.Precedence, life time.Duration, in envelope.Inner, live bool) (SealedBundle, error) {
	return ep.SealAfter(bundle.ID{}, e, p, life, in, live)
}

// SealAfter is like Seal. For a live position, the first argument is the bundle of the previous
// position, which the new bundle replaces in the mesh.
func (ep *Epochs) SealAfter(previous bundle.ID, e envelope.EpochID, p bundle.Precedence, life time.Duration, in envelope.Inner, live bool) (SealedBundle, error) {
	if ep.arch.Archives() {
		return SealedBundle{}, fmt.Errorf("chat: seal: %w", envelope.ErrReceiveOnly)
	}
	draft := ep.Ring.Draft
	if live {
		draft = ep.Ring.DraftLive
	}
	d, err := draft(e)
	if err != nil {
		return SealedBundle{}, fmt.Errorf("chat: seal: %w", err)
	}
	key, flags := bundle.PurgeKey(d.PurgeKey()), ep.flags(e, in.Type, live)
	var s series
	// A live position joins a series, in which each bundle replaces the previous one in the
	// mesh. That saves sending a purge record, the order to delete a bundle, for each old
	// position. A series is not possible if the epoch has an archive user or only one reading
	// device, because both cases rely on purge records.
	if flags == bundle.FlagLive && !d.ReaderPurges() {
		s = ep.nextInSeries(previous, d.Tag(), life)
		key = s.purgeKey()
	}
	h, err := ep.header(bundle.Header{Tag: d.Tag(), Precedence: p, Lifetime: life, Kind: bundle.KindMessage, Flags: flags, Serial: s.serial()}, key)
	if err != nil {
		return SealedBundle{}, err
	}
	in.FirstHops = ep.hist.FirstHops(h.Tag)
	spare := d.SpareKey()
	payload, form, err := d.SealAs(ep.Form(e, in.Type, p), h.Raw(), in)
	if err != nil {
		return SealedBundle{}, fmt.Errorf("chat: seal: %w", err)
	}
	b, err := ep.Made(h, payload, key)
	ep.holdSpareKey(b, spare)
	b.Rec.Epoch = e
	b.Rec.Slot = d.Slot()
	b.Rec.Index = d.Index()
	b.Sole = d.ReaderPurges()
	b.Form = form
	if err == nil && s.number > 0 {
		ep.keepSeries(b.Rec.ID, s)
	}
	return b, err
}

// flags returns the header flags of a message. They mark live positions and receipts, so that a
// shared channel can send users' messages first.
func (ep *Epochs) flags(e envelope.EpochID, kind envelope.Type, live bool) bundle.Flags {
	flags := ep.ArchiveFlags(e)
	switch {
	case ep.Cfg.Unmarked || ep.Crosses(e):
		// Bundles for a federated network stay unmarked too, because that network may be
		// configured not to mark bundles.
	case live:
		flags |= bundle.FlagLive
	case kind == content.TypeReceipt, kind == content.TypeRead, kind == content.TypeComplete, kind == content.TypeTally, kind == content.TypeMark:
		flags |= bundle.FlagReceipt
	}
	return flags
}

// Header returns an encoded bundle header. The lifetime is rounded up to whole minutes and
// capped at MaxTTL.
func (ep *Epochs) Header(t identity.Tag, p bundle.Precedence, life time.Duration, key bundle.PurgeKey, kind bundle.Kind, flags bundle.Flags) (bundle.Header, error) {
	return ep.header(bundle.Header{Tag: t, Precedence: p, Lifetime: life, Kind: kind, Flags: flags}, key)
}

func (ep *Epochs) header(h bundle.Header, key bundle.PurgeKey) (bundle.Header, error) {
	h.Version, h.Commitment = bundle.Version, key.Commit(h.Tag)
	h.Lifetime = min((max(h.Lifetime, time.Minute) + time.Minute - 1).Truncate(time.Minute), ep.Cfg.MaxTTL.Truncate(time.Minute))
	h, err := h.Encode()
	if err != nil {
		return h, fmt.Errorf("chat: make header: %w", err)
	}
	return h, nil
}

// Made builds a bundle from its header, its encrypted payload and its purge key, which later
// deletes the bundle from the mesh.
func (ep *Epochs) Made(h bundle.Header, payload []byte, key bundle.PurgeKey) (SealedBundle, error) {
	b, err := bundle.New(h, payload, 0)
	if err != nil {
		return SealedBundle{}, fmt.Errorf("chat: make bundle: %w", err)
	}
	b.Hop.Count = ep.hist.FirstHops(h.Tag)
	return SealedBundle{Bundle: b, Rec: history.SealedRecord{
		ID: b.ID(), Header: b.Header.Raw(), Sum: sha256.Sum256(payload), Key: key, At: ep.Elapsed(),
	}}, nil
}

// PurgeRecord returns the record that removes one of this device's bundles from all nodes.
func (ep *Epochs) PurgeRecord(b history.SealedRecord) (bundle.PurgeRecord, error) {
	h, err := bundle.ParseHeader(b.Header)
	if err != nil {
		return bundle.PurgeRecord{}, fmt.Errorf("chat: stored header: %w", err)
	}
	age := max(0, ep.Elapsed()-b.At)
	return bundle.PurgeRecord{Hop: bundle.Hop{Count: ep.hist.FirstHops(h.Tag)}.Older(time.Duration(age) * time.Second), Header: h, PayloadHash: b.Sum, Key: b.Key}, nil
}

// Purge releases a purge record, as part of the session's writes.
func (ep *Epochs) Purge(ctx context.Context, r bundle.PurgeRecord) error {
	return ep.hist.Writer.Purge(ctx, r)
}

// SendControl encrypts and submits a message that users do not see. It is not stored, so the
// caller must keep whatever it needs to send it again.
func (ep *Epochs) SendControl(ctx context.Context, e envelope.EpochID, kind envelope.Type, body []byte, p bundle.Precedence, life time.Duration) (SealedBundle, error) {
	b, err := ep.sealControl(e, kind, body, p, life)
	if err != nil {
		return b, err
	}
	if err := ep.Hand(ctx, e, b.Bundle, ep.Readers(e)); err != nil {
		return b, fmt.Errorf("chat: hand over: %w", err)
	}
	return b, nil
}

// SendJoint is like SendControl for a joint message, which carries the signatures of several devices.
func (ep *Epochs) SendJoint(ctx context.Context, e envelope.EpochID, kind envelope.Type, body []byte, signatures []envelope.Signature, p bundle.Precedence, life time.Duration) error {
	s, err := ep.Ring.Signer(e, kind)
	if err != nil {
		return fmt.Errorf("chat: seal: %w", err)
	}
	// The purge key is random and is not kept, because a joint message is never purged.
	var key bundle.PurgeKey
	rand.Read(key[:])
	h, err := ep.Header(s.Tag, p, life, key, bundle.KindMessage, ep.flags(e, kind, false))
	if err != nil {
		return err
	}
	payload, err := s.Seal(h.Raw(), body, signatures)
	if err != nil {
		return fmt.Errorf("chat: seal: %w", err)
	}
	b, err := ep.Made(h, payload, key)
	if err != nil {
		return err
	}
	spare, err := s.SpareKey()
	if err != nil {
		return fmt.Errorf("chat: seal: %w", err)
	}
	ep.holdSpareKey(b, spare)
	if err := ep.Hand(ctx, e, b.Bundle, ep.Readers(e)); err != nil {
		return fmt.Errorf("chat: hand over: %w", err)
	}
	return nil
}

func (ep *Epochs) sealControl(e envelope.EpochID, kind envelope.Type, body []byte, p bundle.Precedence, life time.Duration) (SealedBundle, error) {
	life = min(life, ep.Cfg.MaxTTL)
	return ep.Seal(e, p, life, envelope.Inner{Type: kind, Sent: uint64(ep.stamps.Next()), TTL: life.Truncate(time.Second), Body: body}, false)
}

// ReceiptLife is the lifetime of a receipt. Receipts are cumulative, so a newer one replaces an
// expired one.
const ReceiptLife = 7 * 24 * time.Hour
