package atak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"outrider/atak/cot"
	"outrider/atak/depot"
	"outrider/atak/stream"
	"outrider/mesh/memory"
)

// maxOfferText limits the bytes of the hash, the ackrequest's uid and its tag together.
const maxOfferText = 1024

var (
	errNotUploaded  = errors.New("the file was not uploaded to this node; send it again")
	errOfferTooLong = fmt.Errorf("%w: its offer is too long; give it a shorter name", depot.ErrBad)
)

// handleFileOffer queues an uploaded file for the recipients of a device's offer. It runs in the
// client's read loop, and therefore touches no file.
func (us *userSession) handleFileOffer(ctx context.Context, c *client, e cot.Event) {
	share, ask := e.Find("fileshare"), e.Find("ackrequest")
	o := queuedOffer{Device: c.key(), Hash: share.Attr("sha256"), Ack: ask.Attr("uid"), Tag: ask.Attr("tag"), WantsAck: ask.Attr("ackrequested") == "true"}
	o.UID, o.Callsign, _ = c.identity()
	o.Size, _ = strconv.ParseInt(share.Attr("sizeInBytes"), 10, 64) // only repeated in a refusal
	if err := us.queueOffer(ctx, e, o); err != nil {
		for _, refusal := range us.refusal(o, err) {
			c.send(refusal)
		}
	}
}

func (us *userSession) queueOffer(ctx context.Context, e cot.Event, o queuedOffer) error {
	if len(o.Hash)+len(o.Ack)+len(o.Tag) > maxOfferText {
		return errOfferTooLong
	}
	to, err := us.directory.receivers(ctx, e)
	if err == nil && to[0].In == "" {
		to[0].In, err = us.user.Everybody(ctx)
	}
	if err != nil {
		return err
	}
	var offers []queuedOffer
	for _, p := range to {
		o.To, o.Once = p, idempotencyKey("file", e.UID, p)
		offers = append(offers, o)
	}
	return us.outgoing.add(offers)
}

// refusal counts an offer as lost, and returns the events that tell its device.
func (us *userSession) refusal(o queuedOffer, why error) []cot.Event {
	us.env.lose(stream.File, httpLossReason(why))
	text := "Your file was not sent: " + why.Error()
	if o.To.Name != "" {
		text += " (for " + o.To.Name + ")"
	}
	return []cot.Event{
		us.env.acknowledge(o.To, o.Ack, o.Tag, o.Hash, o.Size, why.Error()),
		us.env.notice(cmp.Or(o.UID, everyone), cmp.Or(o.Callsign, everyone), newUID(), text),
	}
}

// sendOffered turns an offer into a message, or tells its device why not, also if that device is
// away by now. It returns false if the offer has to be tried again.
func (us *userSession) sendOffered(ctx context.Context, o queuedOffer) (done bool) {
	err := us.sendFile(ctx, o)
	if err == nil {
		return true
	}
	select {
	case <-us.over: // the user's keys were locked
		return false
	default:
	}
	if ctx.Err() != nil || errors.Is(err, memory.ErrBusy) {
		return false
	}
	for _, e := range us.refusal(o, err) {
		if o.Device != "" && !errors.Is(us.passLocal(o.Device, e), errLocalFull) {
			continue
		}
		for _, c := range us.clients.all() {
			c.send(e)
		}
	}
	return true
}

func (us *userSession) sendFile(ctx context.Context, o queuedOffer) error {
	f, err := us.spool.Find(o.Hash)
	if errors.Is(err, ErrNotFound) {
		return errNotUploaded
	} else if err != nil {
		return err
	}
	id, err := us.files.depot().Offer(ctx, string(o.To.In), f, o.Once)
	if err != nil {
		return err
	}
	s := sent{To: o.To, File: true, At: us.env.cfg.Now(), Size: f.Size, hash: f.Hash, tag: cmp.Or(o.Tag, f.Name)}
	if o.WantsAck {
		s.ID = o.Ack
	}
	us.rememberOffer(ctx, o.Device, MessageID(id), s)
	return nil
}
