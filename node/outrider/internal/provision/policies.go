package provision

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"

	"outrider/node"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
)

// withPolicies opens the policies of a stopped node.
func withPolicies(dir string, use func(api.Configs) error) error {
	return WithHome(dir, func(h *home.Home) error {
		c, err := config.Load(layout.Path(dir, config.FileName))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		policies, shut, err := node.OfflineConfigs(h, c, slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		return errors.Join(use(policies), shut())
	})
}

func NetworkPeople(ctx context.Context, a *cli.App) (all wire.Roll, raw []byte, err error) {
	c, done, err := PolicyClient(ctx, a)
	if err != nil {
		return all, nil, err
	}
	defer done()
	raw, err = c.Call(ctx, http.MethodGet, "/v1/network/people", nil, &all)
	return all, raw, err
}

// PolicyClient talks to the running node, or to the folder itself when none
// runs there; done gives the folder back.
func PolicyClient(ctx context.Context, a *cli.App) (c *cli.Client, done func(), err error) {
	dir, err := a.Dir()
	if err != nil {
		return nil, nil, err
	}
	if cli.Running(ctx, dir) {
		c, err = a.Client()
		return c, func() {}, err
	}
	ready := make(chan http.Handler, 1)
	over := make(chan struct{})
	failed := make(chan error, 1)
	go func() {
		failed <- withPolicies(dir, func(policies api.Configs) error {
			ready <- api.ConfigsHandler(policies)
			<-over
			return nil
		})
	}()
	select {
	case err := <-failed:
		return nil, nil, err
	case h := <-ready:
		return cli.InProcessClient(dir, h), func() { close(over); <-failed }, nil
	}
}
