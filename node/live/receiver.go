package live

import (
	"context"
	"sync"
	"time"

	"outrider/node/position"
)

// A receiver is a position.Source that can be replaced while it runs.
type receiver struct {
	onTime func(time.Time)

	mu      sync.Mutex
	options position.Options
	source  *position.Source
	stop    context.CancelFunc // ends the reading of source
}

func newReceiver(o position.Options, onTime func(time.Time)) *receiver {
	r := &receiver{onTime: onTime, stop: func() {}}
	r.replace(o)
	return r
}

func (r *receiver) replace(o position.Options) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop()
	r.options, r.source = o, position.New(o)
	r.source.OnTime(r.onTime)
}

func (r *receiver) current() *position.Source {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source
}

func (r *receiver) State() position.State { return r.current().State() }

func (r *receiver) Latest() (position.Fix, time.Duration, bool) { return r.current().Latest() }

// Run reads the current source until ctx ends.
func (r *receiver) Run(ctx context.Context) (err error) {
	for err == nil && ctx.Err() == nil {
		err = r.runUntilReplaced(ctx)
	}
	return err
}

func (r *receiver) runUntilReplaced(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r.mu.Lock()
	source := r.source
	r.stop = stop
	r.mu.Unlock()
	if err := source.Run(ctx); err != nil {
		return err
	}
	<-ctx.Done() // a source without a device returns at once
	return nil
}

// Receiver returns the address of the gpsd or the path of the device that is read, and its state.
func (w *Shares) Receiver() (gpsd, device string, state position.State) {
	r := w.receiver
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.options.GPSD, r.options.Device, r.source.State()
}

// SetReceiver reads another GPS receiver from now on, or none. The last fix is forgotten.
func (w *Shares) SetReceiver(gpsd, device string) {
	w.receiver.replace(position.Options{GPSD: gpsd, Device: device, Log: w.d.Log})
}
