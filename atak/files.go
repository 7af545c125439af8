package atak

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/pki"
	"outrider/atak/stream"
)

// offerFile checks that a file is safe to unpack, and offers it to the device. Until the device
// acknowledges the file, the device's cursor (its stored record of delivered messages) counts
// the connections on which it was offered. After maxOffers, the user is told to open the file in the
// web app.
func (c *client) offerFile(ctx context.Context, m Message) (offered bool) {
	select {
	case c.env.preparing <- struct{}{}:
		defer func() { <-c.env.preparing }()
	case <-ctx.Done():
		return false
	}
	key := m.cursorKey()
	state := c.cursor.Get(key)
	if state == received || c.files.isFiled(ctx, m) {
		c.registry.check(c.cursor.Confirm(key, received))
		return false
	}
	tell := func(key, text string) {
		c.sendOnce(key, received, c.notice("about-"+string(m.ID), m.Peer.Name+" sent "+m.File.Name+text))
		c.files.noteDownload(ctx, m.ID, true)
	}
	offers, _ := strconv.Atoi(state) // 0 before the first
	if offers == 0 || !c.mail.offers.isRetry(m.ID) {
		offers++
	}
	if offers > maxOffers {
		tell(key, ", which your device has not confirmed: open it in the web app.")
		return false
	}
	f, err := c.files.depot().Receive(ctx, heldOf(m), uidOf(m.Peer.ID))
	switch {
	case err == nil:
		c.sendThen(c.env.offer(m, f, c.files.contentURL(c.conn, f.Hash)), c.cursor.Queue(key, strconv.Itoa(offers)))
	case ctx.Err() != nil, errors.Is(err, ErrNotFound): // the message has ended meanwhile
	case errors.Is(err, datapkg.ErrUnsafe):
		c.env.lose(stream.File, stream.Malformed)
		tell(key, ", which was not given to your device: "+err.Error())
	case errors.Is(err, ErrFull), errors.Is(err, ErrTooLarge):
		c.env.lose(stream.File, stream.Full)
		tell("postponed/"+key, ". There is no space to give it to your device: open it in the web app.")
	default:
		c.env.log.Warn("atak: a file could not be given to the clients", "err", err)
		c.env.lose(stream.File, stream.Failed)
		tell("postponed/"+key, ", which could not be given to your device: open it in the web app.")
		c.mail.offers.failed(m.ID)
	}
	return err == nil
}

// handleFileAnswer handles the ackresponse with which a device ends a download.
func (c *client) handleFileAnswer(ctx context.Context, answer *cot.Element) {
	id := answer.Attr("uid")
	if answer.Attr("success") == "true" {
		c.acknowledged(id)
		c.mail.offers.answered(MessageID(id))
		c.files.Read(ctx, id)
		c.files.noteDownload(ctx, MessageID(id), false)
		return
	}
	m, failures := c.mail.offers.failed(MessageID(id))
	if failures == 0 {
		return
	}
	c.files.noteDownload(ctx, m.ID, true)
	if failures > len(retryPauses) {
		c.env.lose(stream.File, stream.Failed)
		c.tellAs("failed-"+id, m.Peer.Name+" sent "+m.File.Name+", which your device has failed to download: open it in the web app.")
	}
}

// A downloadReporter is a User that can tell a file's sender whether a device has downloaded it.
type downloadReporter interface {
	NoteDownload(ctx context.Context, id MessageID, failed bool) error
}

func (h *fileHost) noteDownload(ctx context.Context, id MessageID, failed bool) {
	if u, ok := h.user.(downloadReporter); ok {
		if err := u.NoteDownload(ctx, id, failed); err != nil {
			h.cfg.Log.Debug("atak: report a download to its sender", "err", err)
		}
	}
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

// dialledHost returns the host that the client on conn has presumably dialled. ATAK's event stream
// sends no server name, so the host of its package stands in.
func dialledHost(conn net.Conn) string {
	local := string(sourceOf(conn.LocalAddr().String()))
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return local
	}
	return cmp.Or(pki.HostOf(secure.ConnectionState().PeerCertificates[0]), local)
}

// contentURL returns the URL from which the client on conn can download a file.
func (h *fileHost) contentURL(conn net.Conn, hash string) string {
	at, _ := h.hosts.get(sourceOf(conn.RemoteAddr().String()))
	if at == "" {
		_, files := h.addrs()
		_, port, _ := net.SplitHostPort(files.String())
		at = net.JoinHostPort(dialledHost(conn), port)
	}
	u := url.URL{Scheme: "https", Host: at, Path: "/Marti/sync/content", RawQuery: "hash=" + hash}
	return u.String()
}
