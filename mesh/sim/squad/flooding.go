package squad

import (
	"encoding/binary"
	"time"

	"outrider/mesh/sim/air"
)

// Sizes on the air and limits of Meshtastic 2.7, which does not sign its packets.
const (
	plainOverhead  = 22
	directOverhead = 12 // public-key encryption
	ackSize        = 29
	deviceQueue    = 16
	defaultHops    = 3
	attempts       = 3
)

// A packetID is twice the id of a text, plus one for its reader's acknowledgement.
type packetID uint32

func idOf(data []byte) packetID { return packetID(binary.BigEndian.Uint32(data)) }

// A flooder is a Meshtastic device in the role CLIENT. It repeats each packet once, the sooner
// the weaker it came in, unless it hears another device do so first. An author tries three
// times until it hears a repeat. The next-hop routing of direct texts is not modelled.
type flooder struct {
	world     *world
	radio     *air.Station
	hopLimit  int
	seen      map[packetID]bool
	confirmed map[packetID]bool
}

func newFlooders(w *world) (nodes []writer) {
	for range w.Nodes {
		f := &flooder{world: w, hopLimit: max(defaultHops, w.Hops), seen: map[packetID]bool{}, confirmed: map[packetID]bool{}}
		f.radio = w.device(f.receive)
		nodes = append(nodes, f)
	}
	return nodes
}

func (f *flooder) write(t *text) {
	size := f.world.TextBytes + plainOverhead
	if t.to != everybody {
		size += directOverhead
	}
	f.attempt(packetID(2*t.id), size, attempts)
}

func (f *flooder) attempt(id packetID, size, left int) {
	if f.confirmed[id] || left == 0 {
		return
	}
	if f.cancel(id) { // the last attempt has not had its turn
		left++
	}
	f.send(id, f.hopLimit, air.Packet{Size: size})
	l := f.world.lora
	timeout := 2*l.Airtime(size) + time.Duration(contentionWindow(f.radio)+48)*l.Slot() + 4500*time.Millisecond
	f.world.After(timeout, func() { f.attempt(id, size, left-1) })
}

// send drops a packet over the duty cycle or behind a full queue, as the firmware does.
func (f *flooder) send(id packetID, hops int, p air.Packet) {
	f.seen[id] = true
	if f.radio.Used() < air.Budget(f.world.duty) && f.radio.Queued() < deviceQueue {
		p.Data = append(binary.BigEndian.AppendUint32(nil, uint32(id)), byte(hops))
		f.radio.Send(p)
	}
}

func (f *flooder) cancel(id packetID) bool {
	before := f.radio.Queued()
	f.radio.Cancel(func(p air.Packet) bool { return idOf(p.Data) == id })
	return f.radio.Queued() < before
}

func (f *flooder) receive(frame air.Frame, dB int) {
	id := idOf(frame.Data)
	hops := int(frame.Data[4])
	self := f.radio.ID
	t := f.world.texts[id/2]
	ack := id%2 == 1
	known := f.seen[id]
	f.seen[id], f.confirmed[id&^1] = true, true
	f.cancel(id)
	f.cancel(id &^ 1) // an acknowledged text needs no repeat
	if !known && !ack && t.isFor(self) {
		t.arrived[self] = f.world.Now()
	}
	switch retry := !ack && hops == f.hopLimit; {
	case known && !retry, self == t.from:
	case self == t.to:
		f.send(id+1, min(f.hopLimit-hops+2, f.hopLimit), air.Packet{Size: ackSize})
	case hops > 0:
		f.send(id, hops-1, air.Packet{Size: frame.Size, Defer: 16, Window: 8 << (min(max(dB+20, 0), 30) / 6)})
	}
}
