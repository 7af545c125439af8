package setup

import (
	"context"
	"errors"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/admin/panel"
	"outrider/node/internal/httpapi/httpd"
)

// A ClockSetter sets the machine's clock, which needs root.
type ClockSetter interface {
	Available() bool
	SetClock(context.Context, time.Time) error
}

type clockState struct {
	Now     wire.Time `json:"now"`
	CanSet  bool      `json:"can_set_clock"`
	CanLock bool      `json:"can_lock"`
}

func (s *server) readClock(*httpd.Request) (any, error) {
	return clockState{Now: wire.At(time.Now()), CanSet: s.helper.Available() && !s.synchronised(), CanLock: s.device.canLock()}, nil
}

// setClock sets the machine's clock from a phone. A board without a clock battery would otherwise
// date its first certificates in the past.
func (s *server) setClock(r *httpd.Request) (any, error) {
	p, _, err := s.read(r)
	if err != nil {
		return nil, err
	}
	if err := panel.CheckPhoneTime(p.Now, s.synchronised()); err != nil {
		return nil, showCause(err)
	}
	if s.busy.Swap(true) {
		return nil, errBusy
	}
	defer s.busy.Store(false)
	// The helper finishes even if the phone leaves, and no setup may begin before then.
	ctx := context.WithoutCancel(r.Context())
	return nil, s.device.fresh(func() error { return showCause(s.helper.SetClock(ctx, p.Now)) })
}

// showCause gives a refusal the code for which the page shows the node's message, not a general text.
func showCause(err error) error {
	e, ok := errors.AsType[*wire.Error](err)
	if !ok {
		return err
	}
	shown := *e
	shown.Code = "setup_failed"
	return &shown
}
