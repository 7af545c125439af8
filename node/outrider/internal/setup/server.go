package setup

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/node/api"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/page"
	"outrider/node/web"
)

// watchEvery is short because a node that a script makes in a shell needs the page's ports.
const watchEvery = 100 * time.Millisecond

var errBusy = refusal(http.StatusConflict, "setup_busy", "another setup of this node is in progress")

// Serve serves the setup page, and calls ready once it listens. It returns nil when it has
// set the device up or ctx has ended, and ErrDone if the node was made in another way.
// Without loopback it leaves the plain HTTP port to a node that somebody starts in a shell.
func (d Device) Serve(ctx context.Context, log *slog.Logger, helper ClockSetter, loopback bool, ready func()) error {
	var p *page.Page
	var c config.Config
	err := d.fresh(func() (err error) { p, c, err = d.page(ctx, log, loopback); return err })
	if errors.Is(err, errResumed) {
		return nil
	}
	if err != nil {
		return err
	}
	open, hosts, err := p.Listen()
	if err != nil {
		for _, l := range open {
			l.Listener.Close()
		}
		return config.PortHint(err)
	}
	s := &server{device: d, guesses: listen.NewGuesses(time.Now), log: log, helper: helper, synchronised: clocks.KernelSynced}
	h := s.handler(listen.NewGate(slices.Concat(hosts, c.Page.AllowedHosts), p.HostAllowed), p.WithInstall(web.Handler()))
	p.Serve(h, nil, nil)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return listen.Listeners{Pages: open, Plain: http.HandlerFunc(p.ServePlain), Log: log}.Serve(ctx, h)
	})
	g.Go(func() error { return p.Run(ctx) })
	g.Go(func() error { return d.watch(ctx) })
	ready()
	if err := g.Wait(); !s.done.Load() && !errors.Is(err, errResumed) {
		return err
	}
	return nil
}

// watch returns ErrDone once the data directory holds a node.
func (d Device) watch(ctx context.Context) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if d.vacant() != nil {
			if err := d.fresh(func() error { return nil }); err != nil { // waits for a commit in progress
				return err
			}
		}
	}
}

type server struct {
	device       Device
	guesses      *listen.Guesses
	log          *slog.Logger
	helper       ClockSetter
	synchronised func() bool // by NTP or GPS
	busy, done   atomic.Bool
}

func (s *server) handler(gate listen.Gate, app http.Handler) http.Handler {
	var t httpd.Table
	t.Handle("GET /v1/setup", httpd.Anonymous, httpd.JSON(s.readClock))
	t.Handle("POST /v1/setup/clock", httpd.Anonymous, httpd.JSON(s.setClock))
	t.Handle("POST /v1/setup/check", httpd.Anonymous, httpd.JSON(s.check))
	t.Handle("POST /v1/setup", httpd.Anonymous, s.apply)
	router := httpd.NewRouter(t, httpd.Config{
		Identify: identify, Timeouts: listen.Timeouts{}.WithDefaults(),
		Fail: func(w http.ResponseWriter, _ *httpd.Request, err error) { s.fail(w, err) },
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		switch err := gate.Admit(r); {
		case err != nil:
			s.fail(w, err)
		case router.Match(r) != "":
			router.ServeHTTP(w, r)
		case listen.IsCall(r.URL.Path):
			s.fail(w, refusal(http.StatusConflict, "no_network", "this node is not set up yet: open its address in a browser"))
		case slices.Contains([]string{"/", "/c/", "/admin", "/admin/"}, r.URL.Path) && !r.URL.Query().Has("setup"):
			http.Redirect(w, r, "/c/?setup", http.StatusFound)
		default:
			app.ServeHTTP(w, r)
		}
	})
}

func identify(r *http.Request, _ httpd.Route) (httpd.Caller, error) {
	if r.Method != http.MethodGet && r.Header.Get("X-Outrider") != "1" {
		return httpd.Caller{}, refusal(http.StatusForbidden, "missing_header", "the request lacks the header X-Outrider: 1")
	}
	return httpd.Caller{Kind: httpd.Anonymous}, nil
}

func (s *server) fail(w http.ResponseWriter, err error) {
	e, ok := errors.AsType[*wire.Error](err)
	switch {
	case ok:
	case errors.Is(err, ErrDone):
		e = refusal(http.StatusConflict, "setup_done", ErrDone.Error())
	default: // only the holder of the code gets this far, and has no log to look at
		status, code, _, known := api.Classified(err)
		if !known {
			s.log.Error("setup failed", "err", err)
		}
		if !known || code == "bad_request" || code == "wrong_state" { // the page's own texts for these hide the cause
			code = "setup_failed"
		}
		e = refusal(status, code, api.Sentence(err))
	}
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int((e.RetryAfter+time.Second-1)/time.Second)))
	}
	httpd.WriteJSON(w, e.Status, wire.Failed{Error: e})
}

// read returns the plan in the body's first line if it has the device code, and the rest of the body.
func (s *server) read(r *httpd.Request) (p plan, rest io.Reader, err error) {
	head := bufio.NewReader(io.LimitReader(r.Body, httpd.MaxJSON))
	line, err := head.ReadBytes('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return p, nil, httpd.BodyError(err)
	}
	if err = wire.Parse(line, &p); err != nil {
		return p, nil, err
	}
	wait := s.guesses.Try(r.Request, listen.Source(r.Request), func() listen.Outcome {
		if s.device.hasCode(p.Code) {
			return listen.Right
		}
		err = refusal(http.StatusUnauthorized, "device_code", "the device code is wrong")
		return listen.Wrong
	})
	if wait > 0 {
		err = &wire.Error{Status: http.StatusTooManyRequests, Code: "too_many_attempts", Message: "too many attempts", RetryAfter: wait}
	}
	return p, io.MultiReader(head, r.Body), err
}

// check verifies the device code and, if they are given, the founder's name and password. The page
// can thus report a mistake at the step where it was made.
func (s *server) check(r *httpd.Request) (any, error) {
	p, _, err := s.read(r)
	if err != nil || p.Action != "create" || p.Name == "" {
		return nil, err
	}
	return nil, api.FolderError(p.checkFounder())
}

func (s *server) apply(w http.ResponseWriter, r *httpd.Request) error {
	p, rest, err := s.read(r)
	if err != nil {
		return err
	}
	listen.From(r.Request).Vouch() // or a long upload would make room for others
	if s.busy.Swap(true) {
		return errBusy
	}
	defer s.busy.Store(false)
	p.Harden, p.MayOperate = true, true
	var result Result
	r.WithoutDeadline(func() {
		upload := paced{rest, http.NewResponseController(w), r.Pause}
		err = s.device.fresh(func() (err error) {
			result, err = s.device.apply(r.Context(), p, upload)
			s.done.Store(err == nil)
			return err
		})
		_, _ = io.Copy(io.Discard, upload) // a browser shows no answer before its upload has ended
	})
	return httpd.Respond(w, result, err)
}

// paced gives each read of an upload its own deadline.
type paced struct {
	io.Reader
	conn  *http.ResponseController
	pause time.Duration
}

func (p paced) Read(b []byte) (int, error) {
	_ = p.conn.SetReadDeadline(time.Now().Add(p.pause))
	defer p.conn.SetReadDeadline(time.Time{})
	return p.Reader.Read(b)
}
