package atak

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/stream"
)

// handleFileOffer sends a file that a device has uploaded to the recipients of its offer.
func (us *userSession) handleFileOffer(ctx context.Context, c *client, e cot.Event) {
	share, ask := e.Find("fileshare"), e.Find("ackrequest")
	to, err := us.directory.receivers(ctx, e)
	if err == nil && to[0].In == "" {
		to[0].In, err = us.user.Everybody(ctx)
	}
	var f entry
	if err == nil {
		f, err = us.spool.Find(share.Attr("sha256"))
		if errors.Is(err, ErrNotFound) {
			err = errors.New("the file was not uploaded to this node; send it again")
		}
	}
	for _, p := range to {
		if err == nil {
			err = us.sendFile(ctx, c, p, e, f, ask)
		}
	}
	if err != nil {
		size, _ := strconv.ParseInt(share.Attr("sizeInBytes"), 10, 64)
		c.send(us.env.acknowledge(Person{}, ask.Attr("uid"), ask.Attr("tag"), share.Attr("sha256"), size, err.Error()))
		us.env.lose(stream.File, httpLossReason(err))
		c.tell("Your file was not sent: " + err.Error())
	}
}

func (us *userSession) sendFile(ctx context.Context, c *client, to Person, e cot.Event, f entry, ask *cot.Element) error {
	id, err := us.files.depot().Offer(ctx, string(to.In), f, idempotencyKey("file", e.UID, to))
	if err != nil {
		return err
	}
	s := sent{To: to, File: true, At: us.env.cfg.Now(), Size: f.Size, hash: f.Hash, tag: cmp.Or(ask.Attr("tag"), f.Name)}
	if ask.Attr("ackrequested") == "true" {
		s.ID = ask.Attr("uid")
	}
	us.receipts.remember(c, MessageID(id), s)
	return nil
}

// offerFile checks that a file is safe to unpack, and offers it to the device. Until the device
// acknowledges the file, the device's cursor (its stored record of delivered messages) counts
// the offers. After maxOffers, the user is told to open the file in the web app.
func (c *client) offerFile(ctx context.Context, m Message) (offered bool) {
	key := m.cursorKey()
	c.registry.preparing.Lock()
	defer c.registry.preparing.Unlock()
	state := c.cursor.Get(key)
	if state == received || c.files.isFiled(ctx, m) {
		c.registry.check(c.cursor.Confirm(key, received))
		return false
	}
	tell := func(key, text string) { c.sendOnce(key, received, c.notice("about-"+string(m.ID), text)) }
	offers, _ := strconv.Atoi(state) // 0 before the first
	if offers >= maxOffers {
		tell(key, m.Peer.Name+" sent "+m.File.Name+", which your device has not confirmed: open it in the web app.")
		return false
	}
	f, err := c.files.depot().Receive(ctx, heldOf(m), uidOf(m.Peer.ID))
	switch {
	case errors.Is(err, datapkg.ErrUnsafe):
		c.env.lose(stream.File, stream.Malformed)
		tell(key, m.Peer.Name+" sent "+m.File.Name+", which was not given to your device: "+err.Error())
	case errors.Is(err, ErrFull), errors.Is(err, ErrTooLarge):
		c.env.lose(stream.File, stream.Full)
		tell("postponed/"+key, m.Peer.Name+" sent "+m.File.Name+". There is no space to give it to your device: open it in the web app.")
	case err != nil:
		if ctx.Err() == nil {
			c.env.log.Warn("atak: a file could not be given to the clients", "err", err)
			c.env.lose(stream.File, stream.Failed)
			tell("postponed/"+key, m.Peer.Name+" sent "+m.File.Name+", which could not be given to your device: open it in the web app.")
		}
	default:
		c.sendOnce(key, strconv.Itoa(offers+1), c.env.offer(m, f, c.files.contentURL(c.conn, f.Hash)))
	}
	return err == nil
}

// sourceOf returns the host part of an address. The result is a MessageID only because the
// table fileHost.hosts takes keys of that type.
func sourceOf(addr string) MessageID {
	host, _, _ := net.SplitHostPort(addr)
	return MessageID(host)
}

// reachedAt records the host and port to which a device sent its request. Behind a forwarded port
// they differ from the listener's address.
func (h *fileHost) reachedAt(r *http.Request) {
	h.hosts.change(sourceOf(r.RemoteAddr), func(string, bool) (string, bool) { return r.Host, true })
}

// contentURL returns the URL from which the client on conn can download a file.
func (h *fileHost) contentURL(conn net.Conn, hash string) string {
	at, _ := h.hosts.get(sourceOf(conn.RemoteAddr().String()))
	if at == "" {
		_, files := h.addrs()
		_, port, _ := net.SplitHostPort(files.String())
		at = net.JoinHostPort(string(sourceOf(conn.LocalAddr().String())), port)
	}
	u := url.URL{Scheme: "https", Host: at, Path: "/Marti/sync/content", RawQuery: "hash=" + hash}
	return u.String()
}
