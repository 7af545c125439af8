package setup

import (
	"context"
	"errors"
	"log/slog"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/rules"
	"outrider/offline/policy"
)

// firstPolicy returns the policy of the group "default" with which the plan begins a network, and
// whether it has any rule or room.
func (p plan) firstPolicy() (q rules.NewConfig, needed bool) {
	q = rules.NewConfig{Group: policy.Default, Settings: map[string]string{}, Push: true, AdminPassword: []byte(p.AdminPassword)}
	if p.Harden {
		q.Settings["hardened"] = policy.On
	}
	if p.Visits {
		q.Settings["visits"] = policy.On
	}
	if p.Room != "" {
		q.NetworkRooms = []string{p.Room}
	}
	return q, len(q.Settings) > 0 || p.Room != ""
}

// signFirstPolicies signs the first policy, and names the founder as a node operator.
func (p plan) signFirstPolicies(ctx context.Context, h *home.Home, founder identity.UserID) (err error) {
	first, needed := p.firstPolicy()
	if !needed && !p.MayOperate {
		return nil
	}
	policies, closeStore, err := node.OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if needed {
		_, err = policies.IssueConfig(ctx, first)
	}
	if err == nil && p.MayOperate {
		change := wire.OperatorChange{Names: []string{founder.String()}, Operates: wire.OperatesAny, AdminPassword: p.AdminPassword}
		_, err = policies.(rules.Service).ChangeOperators(ctx, change)
	}
	return errors.Join(err, closeStore())
}
