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

// A timedListener is a listener that opens and closes while the node runs. There are two: the plain HTTP one
// that hands out the CA certificate, and the web app's second port.
type timedListener struct {
	description string // describes the listener in logs and errors
	portSetting string // the setting to change if another program has the port
	serve       http.Handler
	tls         *tls.Config  // nil for plain HTTP
	plain       http.Handler // answers plain HTTP where tls is set
	log         *slog.Logger
	guests      *listen.Guests // limits the clients, across reopenings
	wake        chan struct{}  // capacity 1; signals that it was opened, closed or extended

	mu        sync.Mutex
	listeners []net.Listener // the open sockets; nil while closed
	unserved  []net.Listener // the sockets that run has not begun to serve yet
	end       time.Time      // when the sockets are to be closed
}

// openAt starts listening, or continues to, until the given time.
func (d *timedListener) openAt(at []netip.AddrPort, until time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.wakeLoop()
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
			return fmt.Errorf("node: %s: %w", d.description, &refusal{fmt.Sprintf("listen on %s: %v", a, err), "stop the other program, or change " + d.portSetting})
		}
		all = append(all, l)
	}
	d.listeners = all
	d.unserved = all
	d.end = until
	d.log.Info(d.description, "until", until.Format(time.RFC3339))
	return nil
}

func (d *timedListener) wakeLoop() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// shut closes the listeners now.
func (d *timedListener) shut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.close()
	d.wakeLoop()
}

// close is shut with d.mu held.
func (d *timedListener) close() {
	for _, l := range d.listeners {
		l.Close()
	}
	d.listeners = nil
	d.unserved = nil
	d.end = time.Time{}
}

func (d *timedListener) open() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.listeners != nil
}

func (d *timedListener) until() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.end
}

// port returns the port on which it listens, or 0.
func (d *timedListener) port() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.listeners) == 0 {
		return 0
	}
	return d.listeners[0].Addr().(*net.TCPAddr).Port
}

// run serves HTTP whenever the listeners are open, until ctx ends.
func (d *timedListener) run(ctx context.Context) {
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
			if stop != nil { // closed and reopened since the last iteration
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

// next returns the listeners that are not served yet, and the time left. If the time is over it
// closes them under the same lock, because a moment later they may have been reopened.
func (d *timedListener) next() ([]net.Listener, time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fresh, left := d.unserved, time.Until(d.end)
	d.unserved = nil
	if left <= 0 {
		d.close()
		return nil, 0
	}
	return fresh, left
}

// start serves listeners, with the web app's limits, until the returned function is called.
func (d *timedListener) start(ctx context.Context, all []net.Listener, served *sync.WaitGroup) context.CancelFunc {
	ctx, stop := context.WithCancel(ctx)
	l := listen.Listeners{Log: d.log, Guests: d.guests, Plain: d.plain}
	for _, ln := range all {
		l.Pages = append(l.Pages, listen.Page{Listener: ln, TLS: d.tls})
	}
	served.Go(func() {
		if err := l.Serve(ctx, d.serve); err != nil && ctx.Err() == nil && !errors.Is(err, net.ErrClosed) {
			d.log.Warn("a listener of the web app stopped unexpectedly", "door", d.description, "err", err)
		}
	})
	return stop
}
