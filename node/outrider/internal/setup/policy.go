package setup

import (
	"context"
	"errors"
	"log/slog"

	"outrider/node"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/rules"
	"outrider/offline/policy"
)

// signFirstPolicy hardens a new network and gives it a room for everybody, if the plan asks for either.
func (p plan) signFirstPolicy(ctx context.Context, h *home.Home) error {
	if !p.Harden && p.Room == "" {
		return nil
	}
	first := rules.NewConfig{Group: policy.Default, Push: true, AdminPassword: []byte(p.AdminPassword)}
	if p.Harden {
		first.Settings = map[string]string{"hardened": policy.On}
	}
	if p.Room != "" {
		first.NetworkRooms = []string{p.Room}
	}
	policies, closeStore, err := node.OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	_, err = policies.IssueConfig(ctx, first)
	return errors.Join(err, closeStore())
}
