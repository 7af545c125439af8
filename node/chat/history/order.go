package history

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// Everybody sees a conversation in one order, as each writer says where a message
// stands: at the time of writing, and after all that the writer had. So an answer follows
// its question whatever the clocks say, and what was written apart is woven by time.
// These moments count milliseconds. Who says none, or one that cannot be, gets it from a lane.

const (
	// A row's Order is byMoment, its moment, and a slot among the rows of that moment.
	// Rows of earlier versions lie below byMoment, and stay there.
	byMoment  = uint64(1) << 63
	slotBits  = 18
	firstSlot = 1 << (slotBits - 1)

	lastMoment = uint64(1) << 44 // the year 2527; as much again is left for what follows a writer who came so far
)

// end is the latest moment of the conversation.
func (c *ConvRecord) end() uint64 {
	if c.Order < byMoment {
		return 0
	}
	return (c.Order - byMoment) >> slotBits
}

// A reading is what this node's clocks say, and how long a message can live. All are ms.
type reading struct{ now, elapsed, longest int64 }

// say returns the moment of a message that is written here.
func (c *ConvRecord) say(r *Record, at reading) uint64 {
	if written := uint64(max(1, r.SentMS-r.Ahead)); written > c.end() {
		return written
	}
	// The conversation is ahead of this clock, and goes on at its pace.
	return c.end() + uint64(min(max(1, at.elapsed-c.At), at.longest))
}

// moment returns where a message stands.
func (c *ConvRecord) moment(r *Record, at reading) uint64 {
	if c.Order < byMoment {
		c.Lanes = nil // they count in the places of an earlier version
	}
	last := max(c.end()+1, min(uint64(max(0, min(r.SentMS, at.now))), lastMoment))
	if r.Live() { // in a lane it would push its sender's next message, at each reader differently
		return last
	}
	// Nothing that still lives is so much older than the end. One of the clocks is wrong,
	// and the message would stand where nobody looks.
	believed := r.Moment != 0 && r.Moment < lastMoment && r.Moment+uint64(at.longest) >= c.end()
	l := c.laneOf(r.From)
	if l.Anchors != nil && r.SentMS <= l.Newest {
		if believed {
			return r.Moment
		}
		return l.at(r.SentMS)
	}
	var m uint64
	switch {
	case l.Anchors == nil && believed:
		m = r.Moment
	case believed:
		m = max(r.Moment, l.at(l.Newest)+1)
	case l.Anchors == nil || l.at(r.SentMS) >= lastMoment:
		m = last
	default:
		m = max(c.end()+1, l.at(r.SentMS))
	}
	c.follow(l, r.SentMS, m)
	return m
}

// order gives a new row its place in the conversation.
func (h *History) order(t *Tx, c *ConvRecord, r *Record) uint64 {
	if r.Arch != nil { // the archive's queue is in order of arrival
		c.Order++
		return c.Order
	}
	if r.Copied {
		return h.copiedOrder(t, c, r)
	}
	at := reading{h.NowMS(), h.Cfg.Clock.Elapsed().Milliseconds(), int64(h.Cfg.MaxTTL / time.Millisecond)}
	if r.Out && !r.Synced && !r.Live() { // a live position soon gives way, and is not worth the bytes
		r.Moment = c.say(r, at)
	}
	order := byMoment | c.moment(r, at)<<slotBits | firstSlot
	if order>>slotBits <= c.Order>>slotBits {
		if first := h.rowAt(t, r, order); first != nil {
			order = beside(order, r, first)
		}
	}
	c.Order = max(c.Order, order)
	return order
}

// rowAt returns the row that has an order in the conversation of r, if it can be read.
func (h *History) rowAt(t *Tx, r *Record, order uint64) *Record {
	for _, o := range t.Rows {
		if o.Conv == r.Conv && o.Order == order {
			return o
		}
	}
	rows, err := h.Cfg.Store.Rows(h.User, r.Conv, order+1, 1)
	if err != nil || len(rows) == 0 || rows[0].Order != order {
		return nil
	}
	first, _ := h.Read(rows[0])
	return first
}

// beside places r by lot around the first row of its moment, alike on every node. The first
// has no lot in its order: that lies on the disk in the clear, and would tell its writer.
func beside(order uint64, r, first *Record) uint64 {
	mine := r.lot()
	if mine < first.lot() {
		return order - firstSlot + mine
	}
	return order + max(1, mine)
}

func (r *Record) lot() uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(r.From[:], uint64(r.SentMS)))
	return binary.BigEndian.Uint64(sum[:]) >> (64 - slotBits + 1)
}
