package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/routing"
	"outrider/mesh/sim"
)

// slack is the largest error in the age of a bundle (the mesh's unit of data) on honest nodes.
// Each hop rounds to seconds, and clocks drift by a thousandth.
const slack = time.Minute

func (w *World) age(m *message) time.Duration { return w.Now() - m.at }

// alive reports whether a message was accepted and has so much lifetime left that no node can
// consider it expired.
func (w *World) alive(m *message) bool {
	return m.accepted && w.age(m)+slack+m.lifetime/500 < m.lifetime
}

// checkAccepted checks that an accepted message is on its sender's disk.
func (w *World) checkAccepted(m *message) {
	n := w.nodes[m.from]
	if !n.Store.Holds(m.id) && !n.Store.Tombed(m.id) && !m.control {
		w.fail("node %d accepted %v, which is not on its disk", m.from, m.id)
	}
}

// checkBoot checks that a restarted node still has the messages that it accepted.
func (w *World) checkBoot(n *node) {
	for _, m := range w.sent {
		if m.from == n.Index && w.alive(m) && !m.control && !n.Store.Holds(m.id) && !w.purged[m.id] {
			w.fail("node %d lost %v, which it had accepted, in a crash", n.Index, m.id)
		}
	}
}

// checkAck checks that a node acknowledges custody, its promise to keep a bundle, only for
// bundles that are on its disk.
func (w *World) checkAck(e *sim.End, o mesh.Send) {
	if o.Load != nil {
		return
	}
	f, err := mesh.ParseFrame(o.Head)
	if err != nil {
		w.fail("node %d sends a frame that does not parse: %v", e.Node.Index, err)
		return
	}
	c := w.contacts[e.Link]
	if c == nil {
		return
	}
	for _, num := range mesh.Describe(f).Durable {
		id, ok := c.receivedBundles[e][num]
		if ok && !e.Node.Store.Holds(id) && !e.Node.Store.Tombed(id) && !w.faults.Flip {
			w.fail("node %d acknowledged custody of %v, which is not on its disk", e.Node.Index, id)
		}
	}
}

// checkArrived checks that a bundle is handed to the application at most once, not after it has
// expired, and only on its recipient's node.
func (w *World) checkArrived(n *node, ev mesh.Arrived) {
	m := w.sent[ev.ID]
	if m == nil {
		if !w.faults.Flip {
			w.fail("node %d was handed %v, which nobody sent", n.Index, ev.ID)
		}
		return
	}
	late := w.age(m) > m.lifetime+slack
	switch {
	case w.age(m) > m.lifetime+slack+m.understated && !w.faults.Forgetful && !w.faults.Flip:
		w.fail("node %d was handed %v %v after its end", n.Index, ev.ID, w.age(m)-m.lifetime)
	case n.consumed[ev.ID] && !late && !(n.small() && n.Boots > 1): // a bundle evicted for one of higher precedence is remembered only until a restart
		w.fail("node %d was handed %v again", n.Index, ev.ID)
	case !m.control && m.to != n.Index:
		w.fail("node %d was handed mail of node %d", n.Index, m.to)
	}
}

// delivered checks a message's payload when its recipient reads it, and counts the delivery.
func (w *World) delivered(m *message, payload []byte) {
	if !bytes.Equal(payload, m.payload) {
		w.fail("message %v arrived altered", m.id)
	}
	if !m.arrived {
		m.arrived = true
		w.count.Delivered++
		w.trace("delivered %v from %d to %d after %v", m.id, m.from, m.to, w.age(m))
	}
}

// checkPurged checks that a node deletes a bundle as delivered only after its recipient has
// released the purge key.
func (w *World) checkPurged(n *node, ev mesh.Purged) {
	m := w.sent[ev.ID]
	if m == nil && w.faults.Flip {
		return // a flipped bit created a record for a bundle that never existed
	}
	if m == nil || !w.purged[ev.ID] || m.key != ev.Key || !m.arrived {
		w.fail("node %d purged %v, which its reader did not release", n.Index, ev.ID)
	}
	w.count.Purged++
}

// checkBlob checks that a completely received file equals the sender's.
func (w *World) checkBlob(n *node, root blob.Root) {
	for _, m := range w.files {
		if m.blob.Root != root {
			continue
		}
		got, ok := n.Store.Leaves(*m.blob)
		want, _ := w.nodes[m.from].Store.Leaves(*m.blob)
		if !ok || want != nil && !slices.EqualFunc(got, want, bytes.Equal) {
			w.fail("node %d completed blob %v wrongly", n.Index, root)
		}
		if n.Index == m.to && !m.arrived {
			m.arrived = true
			w.count.BlobsDone++
		}
	}
}

// messages returns all sent messages, sorted by ID.
func (w *World) messages() []*message {
	list := make([]*message, 0, len(w.sent))
	for _, m := range w.sent {
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b *message) int { return bytes.Compare(a.id[:], b.id[:]) })
	return list
}

// checkNow checks the invariants that always hold: stores keep to their quotas, and a bundle
// has no more replicas than its budget.
func (w *World) checkNow() {
	budgets := map[bundle.ID]int{}
	for _, n := range w.nodes {
		if n.Machine == nil {
			continue
		}
		st := n.Machine.Status(n.Time())
		w.countFault(clockDrifts, n.Drift != 0)
		w.countFault(storeRefuses, w.faults.Small && !w.faults.DiskFull && st.Counters.Dropped[mesh.DropNoSpace]+st.Counters.Dropped[mesh.DropShare] > 0)
		if st.Bytes > st.MaxByte || st.BlobBytes > st.MaxBlobBytes {
			w.fail("node %d: %d of %d bytes, %d of %d blob bytes", n.Index, st.Bytes, st.MaxByte, st.BlobBytes, st.MaxBlobBytes)
		}
		for id, budget := range n.Store.Budgets {
			if m := w.sent[id]; m != nil && m.to != n.Index {
				budgets[id] += int(budget)
			}
		}
	}
	for id, sum := range budgets {
		if m := w.sent[id]; !w.faults.Flip && !w.faults.Replay && !m.stuck && sum > m.budget+w.readersReplica(m) {
			w.fail("%d replicas of %v, whose budget is %d", sum, id, m.budget)
		}
	}
}

// readersReplica returns 1 if the recipient's node has passed its replica on, as it would for
// the other members of a room. That replica does not count against the budget.
func (w *World) readersReplica(m *message) int {
	if !m.passedOn {
		return 0
	}
	if r, _, err := w.nodes[m.to].Store.Load(background, m.id); err == nil && r.Meta.Budget > 0 {
		return 0
	}
	return 1
}

// checkWaiting checks that senders still hold the messages that full stores have delayed.
func (w *World) checkWaiting() {
	for _, m := range w.messages() {
		if !w.alive(m) || m.control || m.arrived {
			continue
		}
		w.count.Waited++
		if !w.nodes[m.from].Store.Holds(m.id) {
			w.fail("node %d no longer holds its undelivered message %v: %s", m.from, m.id, w.where(m))
		}
	}
	for _, n := range w.nodes {
		w.checkTokens(n)
	}
}

// checkEnd checks that after the network has healed, every unexpired message is delivered and
// every node has all control objects.
func (w *World) checkEnd() {
	w.checkNow()
	for _, m := range w.messages() {
		switch {
		case !w.alive(m) || m.control:
		case !m.arrived:
			w.fail("message %v from %d to %d (%d bytes, blob %v) was not delivered in %v: %s",
				m.id, m.from, m.to, len(m.payload), m.blob != nil, w.age(m), w.where(m))
		case len(m.payload) <= routing.FloodMax:
			w.checkPlaces(m)
		}
	}
	for _, n := range w.nodes {
		w.checkTokens(n)
		w.checkControl(n)
	}
}

// where describes an undelivered message's state on each node.
func (w *World) where(m *message) string {
	var b strings.Builder
	for _, n := range w.nodes {
		x := n.Machine.Explain(n.Time(), m.id)
		if x.State != mesh.StateUnknown {
			fmt.Fprintf(&b, "\n    node %d: %v, budget %d, waits for %v", n.Index, x.State, x.Budget, x.Waits)
		}
	}
	return b.String()
}

// checkPlaces checks where a small, delivered message is. If any node includes it in set
// reconciliation, every node must know it. Otherwise it went directly to its recipient: the
// sender must have the receipt, and no node may keep a copy.
func (w *World) checkPlaces(m *message) {
	for _, n := range w.nodes {
		if x := n.Machine.Explain(n.Time(), m.id); x.State != mesh.StateUnknown && !x.Back {
			w.checkEverywhere(m)
			return
		}
	}
	if !w.nodes[m.from].Store.Tombed(m.id) || !w.nodes[m.to].Store.Tombed(m.id) {
		w.fail("message %v went straight from %d to %d, and no receipt came back: %s", m.id, m.from, m.to, w.where(m))
	}
	for _, n := range w.nodes {
		if n.Store.Holds(m.id) {
			w.fail("node %d keeps message %v, which was read: %s", n.Index, m.id, w.where(m))
		}
	}
}

// checkEverywhere checks that every node holds a flooded message or knows that it was purged.
func (w *World) checkEverywhere(m *message) {
	for _, n := range w.nodes {
		if n.Store.Tombed(m.id) || n.Store.Holds(m.id) && !w.purged[m.id] {
			continue
		}
		if m.purgeAged && w.purged[m.id] && !n.Store.Holds(m.id) {
			continue // its tombstone has expired early
		}
		w.fail("node %d: flooded message %v (purged %v) is not there: %+v", n.Index, m.id, w.purged[m.id], n.Machine.Explain(n.Time(), m.id))
		return
	}
}

// checkControl checks that n has the newest version of every control object.
func (w *World) checkControl(n *node) {
	for _, m := range w.messages() {
		if !m.control || !m.accepted {
			continue
		}
		key, number := [16]byte(m.payload), binary.BigEndian.Uint64(m.payload[32:])
		if n.applied[key] < number {
			w.fail("node %d knows version %d of control object %x, not %d of %v: %+v", n.Index, n.applied[key], key[:2], number, m.id, n.Machine.Explain(n.Time(), m.id))
			return
		}
	}
}

// checkTokens checks for leaks: every payload given to the mesh state machine was released or
// is still needed.
func (w *World) checkTokens(n *node) {
	if kept, needed := n.Tokens(); kept != needed {
		w.fail("node %d: %d payloads kept, %d needed", n.Index, kept, needed)
	}
}
