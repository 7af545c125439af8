package doctor

import (
	"context"

	"outrider/node/api/wire"
)

// checkStorageLock reports that the node lacks a storage lock that a policy requires.
func checkStorageLock(_ context.Context, e Env) (out []Finding) {
	for _, w := range e.Running.Warnings {
		if w.Code == wire.StorageLockRequired {
			out = append(out, found("storage-lock-missing"))
		}
	}
	return out
}
