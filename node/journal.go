package node

import (
	"context"
	"time"

	"outrider/node/fleet/boot"
	"outrider/node/internal/base/sleep"
)

// journalRetry is the pause between attempts to start the store's journal.
const journalRetry = 10 * time.Second

// startJournal starts the store's journal unless an update is on trial or has just crashed, and
// reports whether it runs. Either can end with a rollback to a release that cannot read the journal.
func (n *member) startJournal() bool {
	state, _ := boot.Load(n.home.Place()) // without a readable state there is no rollback either
	if state.Trial != nil || boot.Unstable(n.home.Dir()) {
		return false
	}
	err := n.store.StartJournal()
	if err != nil {
		n.log.Debug("the store works without its journal for now", "err", err)
	}
	return err == nil
}

// retryJournal starts the journal once the trial is over and the disk has room.
func (n *member) retryJournal(ctx context.Context) error {
	for sleep.For(ctx, journalRetry) {
		if n.startJournal() {
			break
		}
	}
	return nil
}
