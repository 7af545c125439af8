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

// harden signs a new network's first policy, as "outrider network harden" does.
func harden(ctx context.Context, h *home.Home, adminPassword []byte) error {
	policies, closeStore, err := node.OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	_, err = policies.IssueConfig(ctx, rules.NewConfig{
		Group: policy.Default, Settings: map[string]string{"hardened": policy.On}, Push: true, AdminPassword: adminPassword,
	})
	return errors.Join(err, closeStore())
}
