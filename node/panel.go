package node

import (
	"context"

	"outrider/mesh/here"
	"outrider/mesh/identity"
	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/admin/panel"
)

func (n *member) newPanel() *panel.Panel {
	helper := hosthelper.Socket(n.box.HostHelper)
	return &panel.Panel{
		Home: n.home, Helper: helper, WiFi: n.wifi, Silence: n.silence, Addrs: here.Addrs, Log: n.log, LockChanged: n.standby().Refresh,
		Allowed: func(user identity.UserID) bool { return n.rules.State().MayOperate(user) },
		CheckPassword: func(ctx context.Context, user identity.UserID, password []byte) error {
			_, err := n.chat.OpenKeys(ctx, user, password)
			return err
		},
		Clock:     &panel.Clock{Evidence: n.clock, Now: n.clock.Shown, Helper: helper, Confirm: n.time.Set, Hardened: n.guard.LimitsTokens},
		Equipment: &panel.Equipment{Dev: "/dev", Radios: n.radios, GPS: n.where, Settings: n.box.Editor},
		Backups:   &panel.Backups{Home: n.home, Version: n.version, NewKey: n.standby().BackupKey, Log: n.log},
	}
}
