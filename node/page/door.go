package page

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"outrider/mesh/egress"
	"outrider/node/api/listen"
)

// A door is a listener that opens and shuts while the node runs: that which
// hands out the CA in plain HTTP, and the second one of the page.
type door struct {
	what   string // for the log
	move   string // what to do when another program has the port
	serve  http.Handler
	tls    *tls.Config  // nil for plain HTTP
	plain  http.Handler // answers plain HTTP where tls is set
	log    *slog.Logger
	guests *listen.Guests // who comes, however often it is opened
	wake   chan struct{}  // 1 deep: opened, shut, or open for longer

	mu        sync.Mutex
	listeners []net.Listener // open; nil when shut
	fresh     []net.Listener // not served yet
	end       time.Time
}

// openAt listens, or goes on listening, until a moment.
func (d *door) openAt(at []netip.AddrPort, until time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.rouse()
	if d.listeners != nil {
		d.end = until
		return nil
	}
	var all []net.Listener
	for _, a := range at {
		l, err := egress.Listen(context.Background(), net.ListenConfig{}, a.String())
		if err != nil {
			for _, l := range all {
				l.Close()
			}
			return fmt.Errorf("node: %s: %w", d.what, &refusal{fmt.Sprintf("listen on %s: %v", a, err), "stop the other program, or change " + d.move})
		}
		all = append(all, l)
	}
	d.listeners, d.fresh, d.end = all, all, until
	d.log.Info(d.what, "until", until.Format(time.RFC3339))
	return nil
}

func (d *door) rouse() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// shut closes the door now.
func (d *door) shut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.close()
	d.rouse()
}

// close is shut with d.mu held.
func (d *door) close() {
	for _, l := range d.listeners {
		l.Close()
	}
	d.listeners, d.fresh, d.end = nil, nil, time.Time{}
}

func (d *door) open() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.listeners != nil
}

func (d *door) until() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.end
}

// port is where it listens; 0 when it does not.
func (d *door) port() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.listeners) == 0 {
		return 0
	}
	return d.listeners[0].Addr().(*net.TCPAddr).Port
}

// run serves whenever the door is open, until ctx ends.
func (d *door) run(ctx context.Context) {
	defer d.shut()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var stop context.CancelFunc
	var served sync.WaitGroup
	defer served.Wait()
	for {
		fresh, left := d.next()
		switch {
		case left <= 0:
			if stop != nil {
				stop()
				served.Wait()
				stop = nil
			}
		case fresh != nil:
			if stop != nil { // shut and opened again between two looks
				stop()
				served.Wait()
			}
			stop = d.start(ctx, fresh, &served)
		}
		timer.Reset(max(left, 0))
		if left <= 0 {
			timer.Stop()
		}
		select {
		case <-ctx.Done():
			if stop != nil {
				stop()
			}
			return
		case <-d.wake:
		case <-timer.C:
		}
	}
}

// next takes listeners that are not served yet, and tells how long is left. It shuts a
// door whose time is over in the same step: a moment later it may have been opened again.
func (d *door) next() ([]net.Listener, time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fresh, left := d.fresh, time.Until(d.end)
	d.fresh = nil
	if left <= 0 {
		d.close()
		return nil, 0
	}
	return fresh, left
}

// start serves listeners until the returned function is called. Limits are
// those of the page.
func (d *door) start(ctx context.Context, all []net.Listener, served *sync.WaitGroup) context.CancelFunc {
	ctx, stop := context.WithCancel(ctx)
	l := listen.Listeners{Log: d.log, Guests: d.guests, Plain: d.plain}
	for _, ln := range all {
		l.Pages = append(l.Pages, listen.Page{Listener: ln, TLS: d.tls})
	}
	served.Go(func() {
		if err := l.Serve(ctx, d.serve); err != nil && ctx.Err() == nil && !errors.Is(err, net.ErrClosed) {
			d.log.Warn("a listener of the web app stopped unexpectedly", "door", d.what, "err", err)
		}
	})
	return stop
}
