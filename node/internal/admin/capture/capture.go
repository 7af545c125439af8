// Package capture holds what a running node does against its capture. [Standby] keeps up to date
// what the node needs while its storage is locked, [Eraser] decides when the node erases itself,
// and [Admin] recovers and erases other nodes. The key itself is package storagekey's.
package capture

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/node/internal/base/storagekey"
	"outrider/node/page"
	"outrider/offline/roster"
)

// refreshInterval is how often Standby looks at the admins and at the node's addresses.
const refreshInterval = time.Minute

// Standby maintains the admins' key slot and the locked page's certificates.
type Standby struct {
	Home   *home.Home
	Roster *roster.Roster
	Page   *page.Page
	Log    *slog.Logger
}

// Run follows the network's admins and the node's addresses until ctx ends. It returns at once
// on a node that cannot get a storage lock while it runs.
func (s Standby) Run(ctx context.Context) error {
	if !storagekey.Encrypted(s.Home.Place()) {
		return nil
	}
	tick := time.NewTicker(refreshInterval)
	defer tick.Stop()
	for {
		s.Refresh()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// refreshing serialises Refresh, whose files have one temporary name each.
var refreshing sync.Mutex

// Refresh does at once what Run does every minute.
func (s Standby) Refresh() {
	refreshing.Lock()
	defer refreshing.Unlock()
	if storagekey.Method(s.Home.Place()) == storagekey.None {
		return
	}
	if err := storagekey.Escrow(s.Home.Place(), s.Home.ID(), s.fullAdmins()); err != nil {
		s.Log.Warn("cannot store the admins' copy of the storage key; keep the recovery phrase", "err", err)
	}
	if err := SavePage(s.Home.Place(), s.Page); err != nil {
		s.Log.Warn("cannot store the certificate of the locked start page", "err", err)
	}
}

func (s Standby) fullAdmins() (keys []identity.PublicKey) {
	for _, a := range s.Roster.Admins() {
		if !a.Removed && a.Cert.Roles&identity.RoleAdmin == identity.RoleAdmin {
			keys = append(keys, a.Cert.Key)
		}
	}
	return keys
}
