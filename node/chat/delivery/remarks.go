package delivery

import (
	"context"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// rekeyAll is rekey for messages and remarks.
func (ob *outbox) rekeyAll(ctx context.Context, c identity.Conversation, device identity.DeviceID, n content.NeedRekey) error {
	if err := ob.rekey(ctx, c, device, n); err != nil {
		return err
	}
	again, err := ob.remarks.Lacking(c, device, n)
	for _, r := range again {
		if err := ob.reseal(ctx, r); err != nil {
			return err
		}
	}
	return err
}

// recalled withdraws what this device has added to a message that another has taken back.
func (rs *recalls) recalled(ctx context.Context, r *history.Record) {
	rs.screens.Changed(r)
	if err := rs.remarks.Withdraw(ctx, r); err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: edits of a recalled message stay under way", "err", err) // nobody shows them
	}
}
