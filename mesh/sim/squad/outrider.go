package squad

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/frameauth"
	"outrider/mesh/sim/air"
)

// Bundles have the sizes and the receipts of chat's, but no content.
const (
	modemFrame, modemHeader = 231, 24
	frameOverhead           = modemHeader + frameauth.PacketOverhead

	hopPart       = 3
	bundleHeader  = 19
	envelopeBytes = 34
	signature     = 64 // except in a direct text
	receiptBytes  = 16 // and 3 for each member
	receiptDelay  = 15 * time.Minute
	diskDelay     = 10 * time.Millisecond
)

// A bundle is a text, or a cumulative receipt for texts to everybody.
type bundle struct {
	broadcast.Item
	body     []byte
	from     int
	made     time.Duration
	text     *text
	confirms []*bundle
	receipts int // that the author has
}

// An outrider is a node: the production engine, and a host for it in memory.
type outrider struct {
	world   *world
	bundles map[broadcast.Key]*bundle // of all nodes
	radio   *air.Station
	engine  *broadcast.Engine
	alarm   time.Duration

	held, purged map[broadcast.Key]bool
	read         []*bundle
	receipt      *bundle // the latest
	receiptDue   bool
	confirmed    []int // how much of each node's reading is known here
}

func newOutriders(w *world) (nodes []writer) {
	bundles := map[broadcast.Key]*bundle{}
	for i := range w.Nodes {
		o := &outrider{world: w, bundles: bundles, held: map[broadcast.Key]bool{}, purged: map[broadcast.Key]bool{}, confirmed: make([]int, w.Nodes)}
		o.radio = w.device(o.receive)
		o.engine = broadcast.New(0, broadcast.Config{
			Self: broadcast.Name(i + 1), FrameSize: modemFrame - frameauth.PacketOverhead, Overhead: frameOverhead,
			Rate: int64(255 * time.Second / w.lora.Airtime(255)), Rand: rand.NewPCG(w.Seed, uint64(i+2)), Host: o, Gate: o.gate,
			Packet: &broadcast.Packet{Airtime: o.airtime, Duty: func() int { return max(1, int(10*o.duty())) }, KeyOf: keyOf, Age: ageIn},
		})
		w.After(0, o.poll)
		nodes = append(nodes, o)
	}
	return nodes
}

func keyOf(body []byte) (broadcast.Key, bool) {
	return broadcast.Key(binary.BigEndian.Uint64(body)), true
}

// ageIn reads a note: a byte for the hop count, and two for the age in seconds.
func ageIn(note []byte) time.Duration {
	return time.Duration(binary.BigEndian.Uint16(note[1:])) * time.Second
}

func (o *outrider) airtime(size int) time.Duration { return o.world.lora.Airtime(size + frameOverhead) }

// duty is half of the legal share, as the Meshtastic driver has it.
func (o *outrider) duty() float64 {
	if o.world.duty < 100 {
		return o.world.duty / 2
	}
	return 100
}

func (o *outrider) gate(size int, urgent bool) time.Duration {
	budget := air.Budget(o.duty())
	if !urgent {
		budget -= budget / 10
	}
	switch {
	case o.radio.Used()+o.airtime(size) > budget:
		return time.Minute
	case !o.radio.Idle():
		return o.airtime(size) / 8
	}
	return 0
}

func (o *outrider) poll() {
	now := o.world.Now()
	frame, next := o.engine.Poll(now)
	for ; frame != nil; frame, next = o.engine.Poll(now) {
		o.radio.Send(air.Packet{Data: frame, Size: len(frame) + frameOverhead})
	}
	next = min(max(next, now+time.Millisecond), now+time.Hour)
	if next < o.alarm || o.alarm <= now {
		o.alarm = next
		o.world.After(next-now, func() {
			if o.alarm == next {
				o.poll()
			}
		})
	}
}

func (o *outrider) receive(f air.Frame, _ int) {
	if o.engine.Receive(f.End, f.End, broadcast.Name(f.From+1), f.Data) == nil {
		o.poll()
	}
}

// write takes a text to compress to half its size. English prose does better, and codes worse.
func (o *outrider) write(t *text) {
	size := (o.world.TextBytes + 1) / 2
	if t.to == everybody {
		size += signature
	}
	o.submit(&bundle{text: t}, broadcast.Mail, size)
}

func (o *outrider) submit(b *bundle, class broadcast.Class, content int) {
	b.from, b.body = o.radio.ID, make([]byte, bundleHeader+envelopeBytes+content)
	b.made = o.world.Now()
	b.Item = broadcast.Item{Key: broadcast.Key(o.world.rand.Uint64()), Size: uint32(len(b.body)), Class: class, Queue: class}
	binary.BigEndian.PutUint64(b.body, uint64(b.Key))
	o.bundles[b.Key] = b
	o.store(b)
}

func (o *outrider) store(b *bundle) {
	if !o.Wants(b.Key, b.Class) {
		return
	}
	item := b.Item
	o.held[b.Key], item.Own = true, b.from == o.radio.ID
	o.engine.Add(o.world.Now(), item)
	if b.text == nil {
		o.countReceipt(b)
	} else if b.text.isFor(o.radio.ID) {
		o.show(b)
	}
	o.poll()
}

// show confirms a direct text by purging it, and others by a later receipt.
func (o *outrider) show(b *bundle) {
	b.text.arrived[o.radio.ID] = o.world.Now()
	if b.text.to != everybody {
		o.Purge(b.Key, broadcast.Secret{})
		return
	}
	o.read = append(o.read, b)
	if !o.receiptDue {
		o.receiptDue = true
		o.world.After(receiptDelay-o.world.within(receiptDelay/3), o.sendReceipt)
	}
}

func (o *outrider) sendReceipt() {
	if o.receipt != nil {
		o.Purge(o.receipt.Key, broadcast.Secret{})
	}
	o.receipt, o.receiptDue = &bundle{confirms: slices.Clip(o.read)}, false
	o.submit(o.receipt, broadcast.Receipt, signature+receiptBytes+3*o.world.Nodes)
}

// countReceipt purges our own texts once all their readers have confirmed them.
func (o *outrider) countReceipt(r *bundle) {
	for known := &o.confirmed[r.from]; *known < len(r.confirms); *known++ {
		if b := r.confirms[*known]; b.from == o.radio.ID {
			b.receipts++
			if b.receipts == o.world.Nodes-1 {
				o.Purge(b.Key, broadcast.Secret{})
			}
		}
	}
}

func (o *outrider) Wants(key broadcast.Key, _ broadcast.Class) bool {
	return !o.held[key] && !o.purged[key]
}

func (o *outrider) Load(key broadcast.Key, _ broadcast.Class) (broadcast.Content, bool) {
	if !o.held[key] {
		return broadcast.Content{}, false
	}
	b, note := o.bundles[key], make([]byte, hopPart)
	binary.BigEndian.PutUint16(note[1:], uint16(min((o.world.Now()-b.made)/time.Second, math.MaxUint16)))
	return broadcast.Content{Note: note, Body: b.body}, true
}

func (o *outrider) Deliver(_ broadcast.Name, _ bool, key broadcast.Key, _ broadcast.Class, c broadcast.Content) bool {
	b := o.bundles[key]
	if b == nil || !bytes.Equal(b.body, c.Body) {
		return false
	}
	o.world.After(diskDelay, func() { o.store(b) })
	return true
}

// Purge ignores the key of a bundle that is not here, since a node could not verify it.
func (o *outrider) Purge(key broadcast.Key, _ broadcast.Secret) {
	o.world.After(diskDelay, func() {
		if o.held[key] {
			o.held[key], o.purged[key] = false, true
			o.engine.Purged(o.world.Now(), key)
			o.poll()
		}
	})
}

func (o *outrider) PurgeKey(key broadcast.Key) (broadcast.Secret, bool) {
	return broadcast.Secret{}, o.purged[key]
}

// There are no files, and nobody watches custody or contacts.

func (*outrider) Piece(broadcast.Key, broadcast.Name) (it broadcast.Item, ok bool) { return it, false }
func (*outrider) Relay(broadcast.Key, bool)                                        {}
func (*outrider) Carried(broadcast.Key, broadcast.Name)                            {}
func (*outrider) Contact(broadcast.Name, bool)                                     {}
