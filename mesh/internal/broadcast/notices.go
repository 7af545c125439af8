package broadcast

import "slices"

const maxNotices = 1024 // beyond it the least urgent is left to reconciliation

// A notice is a short statement about a key: held, purged, or known to the archive. Many
// nodes could make it, so each keeps quiet once it has been made often enough (as
// Trickle, RFC 6206).
type notice struct {
	kind   kind
	class  Class
	key    Key
	secret Secret
	target Name // who needs it; 0 for nobody in particular
	left   int  // times that it is still to be sent or heard
	due    Time // when it causes a frame; until then it rides on others
}

type notices struct{ list []*notice } // by class, then age

func (q *notices) add(n notice) {
	at := 0
	for i, o := range q.list {
		if o.key == n.key && o.kind == n.kind {
			o.left, o.due = max(o.left, n.left), min(o.due, n.due)
			if n.target != 0 {
				o.target = n.target
			}
			return
		}
		if o.class <= n.class {
			at = i + 1
		}
	}
	q.list = slices.Insert(q.list, at, &n)
	q.list = q.list[:min(len(q.list), maxNotices)]
}

// withdraw ends the statements that an item is held.
func (q *notices) withdraw(key Key) {
	q.list = slices.DeleteFunc(q.list, func(n *notice) bool { return n.key == key && n.kind == kindHave })
}

// overheard counts a statement of a node that some others are in range of.
func (q *notices) overheard(k kind, key Key, inRange func(Name) bool) {
	q.list = slices.DeleteFunc(q.list, func(n *notice) bool {
		if n.key == key && n.kind == k && inRange(n.target) {
			n.said()
		}
		return n.left == 0
	})
}

func (n *notice) said() { n.left, n.due = n.left-1, never }

func (q *notices) due(classes classSet) Time {
	at := never
	for _, n := range q.list {
		if classes.has(n.class) {
			at = min(at, n.due)
		}
	}
	return at
}

func (q *notices) fill(b *builder, classes classSet) {
	var done [kinds][Classes]bool
	for i, first := range q.list {
		if !classes.has(first.class) {
			continue
		}
		if first.kind == kindPurge {
			if b.add(record{kind: kindPurge, key: first.key, data: first.secret[:]}) {
				first.said()
			}
			continue
		}
		if done[first.kind][first.class] || b.room() < 8 || first.kind == kindKnown && b.packet && !b.signed {
			continue
		}
		done[first.kind][first.class] = true
		r := record{kind: first.kind, class: first.class}
		for _, n := range q.list[i:] {
			if n.kind == r.kind && n.class == r.class && 8*(len(r.keys)+1) <= b.room() {
				r.keys = append(r.keys, n.key)
				n.said()
			}
		}
		b.add(r)
	}
	q.list = slices.DeleteFunc(q.list, func(n *notice) bool { return n.left == 0 })
}
