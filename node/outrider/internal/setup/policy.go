package setup

import (
	"context"
	"errors"
	"log/slog"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/rules"
	"outrider/offline/policy"
)

// operatorsGroup is the security group that the admin page shows as "Node operators".
const operatorsGroup = "node-operators"

// firstPolicies returns the policies with which the plan begins a network.
func (p plan) firstPolicies(founder identity.UserID) (list []rules.NewConfig) {
	everybody := rules.NewConfig{Group: policy.Default, Settings: map[string]string{}}
	if p.Harden {
		everybody.Settings["hardened"] = policy.On
	}
	if p.Visits {
		everybody.Settings["visits"] = policy.On
	}
	if p.Room != "" {
		everybody.NetworkRooms = []string{p.Room}
	}
	if len(everybody.Settings) > 0 || p.Room != "" {
		list = append(list, everybody)
	}
	if p.MayOperate {
		list = append(list, rules.NewConfig{Group: operatorsGroup, Members: []string{founder.String()}, Settings: map[string]string{"may-operate": policy.On}})
	}
	return list
}

func (p plan) signFirstPolicies(ctx context.Context, h *home.Home, founder identity.UserID) error {
	list := p.firstPolicies(founder)
	if len(list) == 0 {
		return nil
	}
	policies, closeStore, err := node.OfflineConfigs(h, config.Default(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	for _, q := range list {
		q.Push, q.AdminPassword = true, []byte(p.AdminPassword)
		if _, err := policies.IssueConfig(ctx, q); err != nil {
			return errors.Join(err, closeStore())
		}
	}
	return closeStore()
}
