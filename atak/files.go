package atak

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/depot"
	"outrider/atak/stream"
)

// offered sends a file that a device has uploaded to those it offers it to.
func (d *desk) offered(ctx context.Context, c *client, e cot.Event) {
	share, ask := e.Find("fileshare"), e.Find("ackrequest")
	device := share.Attr("senderUid")
	if uid, _, ok := c.identity(); ok {
		device = uid
	}
	to, err := d.receivers(ctx, e)
	if err == nil && to[0].In == "" {
		to[0].In, err = d.user.Everybody(ctx)
	}
	var f entry
	if err == nil {
		f, err = d.spool.Find(share.Attr("sha256"))
		if errors.Is(err, ErrNotFound) {
			err = errors.New("the file was not uploaded to this node; send it again")
		}
	}
	for _, p := range to {
		if err == nil {
			err = d.sendFile(ctx, device, p, e, f, ask)
		}
	}
	if err != nil {
		size, _ := strconv.ParseInt(share.Attr("sizeInBytes"), 10, 64)
		c.send(d.srv.acknowledge(Person{}, ask.Attr("uid"), ask.Attr("tag"), share.Attr("sha256"), size, err.Error()))
		d.srv.lose(stream.File, whyRefused(err))
		c.tell("Your file was not sent: " + err.Error())
	}
}

func (d *desk) sendFile(ctx context.Context, device string, to Person, e cot.Event, f entry, ask *cot.Element) error {
	id, err := d.depot().Offer(ctx, string(to.In), f, act("file", e.UID, to))
	if err != nil {
		return err
	}
	if ask.Attr("ackrequested") == "true" {
		d.remember(MessageID(id), sent{device: device, to: to, id: ask.Attr("uid"), file: true, tag: ask.Attr("tag"), of: f})
	}
	return nil
}

// lookAtPackages takes files that came for the user, one at a time, checks
// that unpacking them can do no harm, and offers them to the clients.
func (d *desk) lookAtPackages(ctx context.Context) {
	prune := time.NewTicker(time.Minute)
	defer prune.Stop()
	for {
		select {
		case <-prune.C:
			if err := d.spool.Prune(); err != nil {
				d.srv.log.Warn("atak: delete the files of ended messages", "err", err)
			}
		case <-d.packages.ready:
			for _, m := range d.packages.take() {
				if ctx.Err() == nil {
					d.lookAt(ctx, m)
				}
			}
		case <-ctx.Done():
			return
		}
	}
}

func (d *desk) lookAt(ctx context.Context, m Message) {
	if m.File.MediaType != depot.PackageType { // else it was sent, wherever else it lies
		if kept, err := d.missions().Arrived(ctx, string(m.Group.In), m.File.Name, m.File.Size); kept && err == nil {
			return // clients fetch from a drawer what they want
		}
	}
	f, err := d.depot().Receive(ctx, heldOf(m), uidOf(m.Peer.ID))
	switch {
	case errors.Is(err, datapkg.ErrUnsafe):
		d.srv.lose(stream.File, stream.Malformed)
		d.tellAll(m, m.Peer.Name+" sent "+m.File.Name+", which was not given to your device: "+err.Error())
	case errors.Is(err, ErrFull), errors.Is(err, ErrTooLarge):
		d.srv.lose(stream.File, stream.Full)
		d.tellAll(m, m.Peer.Name+" sent "+m.File.Name+". There is no space to give it to your device: open it in the web app.")
	case err != nil:
		if ctx.Err() == nil {
			d.srv.log.Warn("atak: a file could not be given to the clients", "err", err)
			d.srv.lose(stream.File, stream.Failed)
			d.tellAll(m, m.Peer.Name+" sent "+m.File.Name+", which could not be given to your device: open it in the web app.")
		}
	default:
		for _, c := range d.all() {
			if _, _, ok := c.identity(); ok {
				c.send(d.srv.offer(m, f, d.contentURL(c.conn, f.Hash)))
			} else {
				c.hush()
			}
		}
	}
}

// tellAll says something about a message to all clients, under a name of its own.
func (d *desk) tellAll(m Message, text string) {
	for _, c := range d.all() {
		c.tellAs("about-"+string(m.ID), text)
	}
}

func sourceOf(addr string) MessageID {
	host, _, _ := net.SplitHostPort(addr)
	return MessageID(host)
}

// reachedAt notes under which name and port a device has asked. Behind a forwarded port
// they are not those of our end.
func (d *desk) reachedAt(r *http.Request) { d.hosts.set(sourceOf(r.RemoteAddr), r.Host) }

// contentURL is where the client of a stream fetches a file.
func (d *desk) contentURL(conn net.Conn, hash string) string {
	at, _ := d.hosts.get(sourceOf(conn.RemoteAddr().String()))
	if at == "" {
		_, files := d.srv.Addrs()
		_, port, _ := net.SplitHostPort(files.String())
		at = net.JoinHostPort(string(sourceOf(conn.LocalAddr().String())), port)
	}
	u := url.URL{Scheme: "https", Host: at, Path: "/Marti/sync/content", RawQuery: "hash=" + hash}
	return u.String()
}
