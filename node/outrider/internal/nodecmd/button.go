package nodecmd

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"time"
)

// buttonHold is how long the button that erases the node must be held.
const buttonHold = 3 * time.Second

// An inputEvent is Linux's struct input_event.
type inputEvent struct {
	_          [2 * bits.UintSize / 8]byte // the time
	Type, Code uint16
	Value      int32
}

// From linux/input-event-codes.h.
const (
	eventKey    = 1
	keyProg1    = 148
	keyReleased = 0
	keyPressed  = 1
)

// awaitButton returns nil once a key of an input device has been held for buttonHold. It closes
// the device.
func awaitButton(ctx context.Context, device io.ReadCloser, key uint16) error {
	defer device.Close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	held := time.NewTimer(buttonHold)
	held.Stop()
	go func() {
		for {
			var e inputEvent
			switch err := binary.Read(device, binary.NativeEndian, &e); {
			case err != nil:
				held.Stop()
				stop(fmt.Errorf("read the button: %w", err))
				return
			case e.Type != eventKey || e.Code != key:
			case e.Value == keyPressed:
				held.Reset(buttonHold)
			case e.Value == keyReleased:
				held.Stop()
			}
		}
	}()
	select {
	case <-held.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
