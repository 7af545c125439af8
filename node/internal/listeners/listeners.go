// Package listeners keeps the API's listeners open for a node's whole run. Requests wait
// while the server behind them is replaced, as it is when the node becomes a member.
package listeners

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/crowd"
	"outrider/node/api"
	"outrider/node/api/listen"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/page"
)

// A Set is the Unix socket and the web listeners of one node.
type Set struct {
	Page    *page.Page
	Hosts   []string       // the names under which browsers may ask for the web app
	Metrics *listen.Guests // limits the clients of the metrics listener

	open    listen.Listeners
	handout *listen.Guests
	handler *handlerSwitch
}

// Open listens on the socket, and for the web app where the settings say.
func Open(h *home.Home, c config.Config, now func() time.Time, socket func(string) (net.Listener, error), log *slog.Logger) (_ *Set, err error) {
	s := &Set{
		Metrics: listen.NewScrapers("metrics", log), handout: listen.NewGuests("page-ca", log), handler: newHandlerSwitch(),
		open: listen.Listeners{Guests: listen.NewGuests("page", log), Locals: listen.NewGuests("socket", log), Log: log},
	}
	s.Page = page.New(page.Deps{
		Folder: h.Place(), Shelf: h.Shelf(), Key: h.Key(), Network: h.PageSecret, Settings: c, Now: now, Log: log,
		Handler: s.handler, Guests: s.open.Guests, CAGuests: s.handout,
	})
	s.open.Plain = http.HandlerFunc(s.Page.ServePlain)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	if s.open.Socket, err = socket(h.Place(home.Socket)); err != nil {
		return nil, fmt.Errorf("node: up: %w", err)
	}
	pages, hosts, err := s.Page.Listen()
	s.open.Pages, s.Hosts = pages, slices.Concat(c.Page.AllowedHosts, hosts)
	return s, err
}

// Run accepts connections until ctx ends.
func (s *Set) Run(ctx context.Context) error { return s.open.Serve(ctx, s.handler) }

// URLs are those of the web app.
func (s *Set) URLs() []string { return page.URLs(s.open.Pages) }

// Refused reports who was turned away at each listener.
func (s *Set) Refused() []crowd.Report {
	return slices.Concat(s.open.Guests.Refused(), s.handout.Refused(), s.open.Locals.Refused(), s.Metrics.Refused())
}

// Serve runs server for the requests once everything else listens, so that a
// node that says it is up is.
func (s *Set) Serve(ctx context.Context, server *api.Server, ready func(), others ...<-chan struct{}) error {
	for _, listens := range others {
		select {
		case <-listens:
		case <-ctx.Done():
			return nil
		}
	}
	handler := server.Handler() // here: Run makes one as well, and both note the routes
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return server.Run(ctx) })
	g.Go(func() error { s.handler.serve(ctx, handler); return nil })
	ready()
	return g.Wait()
}

// Close is for a set that was never run.
func (s *Set) Close() error {
	var errs []error
	if s.open.Socket != nil {
		errs = append(errs, s.open.Socket.Close())
	}
	for _, p := range s.open.Pages {
		errs = append(errs, p.Listener.Close())
	}
	return errors.Join(errs...)
}
