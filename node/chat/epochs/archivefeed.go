package epochs

import (
	"context"
	"fmt"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// keepForArchive gives the node a copy of a message for the archive users of its epoch.
func (ep *Epochs) keepForArchive(ctx context.Context, e envelope.EpochID, b bundle.Bundle, file *chat.KeptFile) error {
	if ep.Cfg.ArchiveKeeper == nil || b.Header.Kind != bundle.KindMessage || b.Header.Flags&bundle.FlagArchive == 0 {
		return nil
	}
	info, _ := ep.Ring.Info(e)
	var archives []identity.DeviceID
	for _, m := range info.Members {
		if m.Flags&envelope.MemberCompliance != 0 {
			archives = append(archives, m.Device)
		}
	}
	if err := ep.Cfg.ArchiveKeeper.KeepForArchive(ctx, archives, b, file); err != nil {
		return fmt.Errorf("keep a copy for the archive: %w", err)
	}
	return nil
}
