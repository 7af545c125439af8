package hq

import (
	"context"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

const (
	broadcastWait = 5 * time.Second
	maxObjects    = 256
)

// objects forwards the map objects that contacts address to a member. TAK Server removes the
// address, so an object counts as addressed if the feed's own connection does not get it too.
type objects struct {
	host      Host
	losses    *stream.Losses
	broadcast recent
	waiting   []addressedObject
}

type addressedObject struct {
	cot.Event
	to   string
	came time.Time
}

func objectKey(e *cot.Event) string { return digest(e.UID, e.Time.String()) }

func (ob *objects) add(to string, e cot.Event) {
	switch {
	case ob.broadcast.has(objectKey(&e)):
	case len(ob.waiting) >= maxObjects:
		ob.losses.Add(stream.Object, stream.Full, 1)
	default:
		ob.waiting = append(ob.waiting, addressedObject{e, to, time.Now()})
	}
}

func (ob *objects) step(ctx context.Context) {
	var left []addressedObject
	for _, o := range ob.waiting {
		switch {
		case ob.broadcast.has(objectKey(&o.Event)):
		case time.Since(o.came) < broadcastWait:
			left = append(left, o)
		default:
			if err := ob.host.SendObject(ctx, o.to, o.Event); err != nil {
				ob.losses.Add(stream.Object, stream.Failed, 1)
			}
		}
	}
	ob.waiting = left
}
