package rtsp

import (
	"context"
	"time"

	"outrider/node/config"
	"outrider/node/internal/base/sleep"
)

// Run serves until ctx ends. A failure of video must not stop the node, so it is retried.
func Run(ctx context.Context, cfg Config) error {
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		if err := Serve(ctx, cfg); err != nil {
			cfg.Log.Error("the RTSP server has failed; retrying", "err", config.PortHint(err))
		}
		if !sleep.For(ctx, pause) {
			return nil
		}
	}
}
