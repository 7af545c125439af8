package broadcast

import (
	"slices"
	"time"
)

// onDigest opens a comparison if the neighbour may have something that we have not heard
// of. One that only lacks what came lately finds that out from our digest.
func (e *Engine) onDigest(now Time, n *neighbour, class Class, theirs uint32) {
	s := &e.sets[class]
	c := &e.comparers[class]
	t := e.timing()
	n.digest[class] = theirs
	if theirs == s.digest {
		n.delayed[class] = 0
		e.out.served(func(j *job) bool { return j.Class == class }, func(name Name) bool { return name == n.name })
		for _, key := range e.custody.open(class, n.name) {
			e.carried(n, class, key)
		}
		e.confirmedBy(n, s.has)
		return
	}
	flux := s.inFlux(now, e.in.keysOf(class))
	if !n.confirmed && n.probes >= 2*int(setCount) || !c.worthwhile(now, theirs^s.digest, flux) {
		return
	}
	if e.awaitsRepairs(now, n, class) {
		return
	}
	if e.premature(now, class) {
		if class <= Mail { // the difference must come up again, and in a crowd the next digests are minutes away
			e.beacon = min(e.beacon, now+e.interval(now)/8+e.within(e.interval(now)/4))
		}
		return
	}
	first := step{to: n.name, span: allKeys, sums: fewSums, opening: true, repeats: 2, ready: max(now, c.quiet)}
	first.due = first.ready + e.backoff(t)
	switch {
	case !e.settled(now, n) && class != Receipt:
		first.sums = 4 * fewSums
	case class == Receipt && !e.settled(now, n):
		return
	case class.patience() > 0 && !e.asksPromptly(now, class):
		first.ready, first.due = max(first.ready, c.opened+3*class.patience()), never
	default:
		first.due += t.frame // the second copy of a lost frame may be on its way
	}
	c.steps = append(c.steps, first)
}

// premature reports whether an earlier comparison is still taking effect. After a merge
// every pair of nodes differs, but all hear what one pair exchanges.
func (e *Engine) premature(now Time, class Class) bool {
	t, moving := e.timing(), e.out.busy(now)|e.in.fetching()
	for _, n := range e.near.all {
		if now-n.heard < t.hold/2 {
			moving |= n.fetching
		}
		if now < n.busy[class] {
			moving |= 1 << class
		}
	}
	if e.prompt(now, class) && moving&(1<<class) != 0 && now < e.receipts.since+t.hold {
		return true // the lists of their keys follow
	}
	if class == Receipt && moving&(1<<Urgent|1<<Mail|1<<Control) != 0 {
		return now-e.comparers[class].last < 12*t.hold
	}
	return moving&(1<<class) != 0 && now-e.comparers[class].last < t.hold*time.Duration(1+class)/2
}

// mostKeys is how many keys or sums one comparison can hold.
func (e *Engine) mostKeys() int {
	return (e.frameSize() - headerSize - recordOverhead - compareHead) / 8
}

// fillComparisons adds the steps of a class that are ready.
func (e *Engine) fillComparisons(now Time, b *builder, class Class) {
	s := &e.sets[class]
	c := &e.comparers[class]
	t := e.timing()
	steps, full := c.steps, false
	c.steps = nil
	for _, st := range steps {
		n := e.near.get(st.to)
		if n == nil {
			continue
		}
		if full || st.ready > now {
			c.steps = append(c.steps, st)
			continue
		}
		diff := n.digest[class] ^ s.digest
		flux := s.inFlux(now, e.in.keysOf(class))
		early := st.opening && e.cfg.Packet == nil && (e.premature(now, class) || e.awaitsRepairs(now, n, class))
		explained := st.opening && flux.reduce(diff) == 0
		if early || explained {
			continue
		}
		r := s.describe(st.span, st.sums, e.mostKeys())
		r.to, r.class = st.to, class
		full = !b.add(r)
		if full {
			c.steps = append(c.steps, st)
			continue
		}
		c.quiet = now + t.rtt
		n.delayed[class] = 0
		if !n.confirmed {
			n.probes++
		}
		if st.opening && c.open(now, diff, flux, t) && class <= Mail && st.repeats > 0 {
			st.ready = now + t.rtt
			st.due = now + t.rtt + e.backoff(t)
			st.repeats--
			c.steps = append(c.steps, st)
		}
	}
}

func (e *Engine) onComparison(now Time, n *neighbour, r *record) {
	s := &e.sets[r.class]
	c := &e.comparers[r.class]
	t := e.timing()
	if r.to != e.cfg.Self {
		if e.near.get(r.to) != nil {
			c.overheard(now, t)
		}
		if r.kind == kindList && e.cfg.Packet == nil { // under heavy loss, few of this node's own comparisons succeed
			for _, key := range r.keys {
				e.want(now, n, key, r.class)
			}
		}
		return
	}
	// A comparison takes processor time in proportion to the set.
	if !n.compares.Allow(now, 50*time.Millisecond+time.Duration(len(s.items))*10*time.Microsecond, 32) {
		return
	}
	c.overheard(now, t)
	onlyHere, onlyThere, ok := s.difference(r)
	if !ok {
		c.refine(now, n.name, r, len(s.keys(r.span)), e.mostKeys(), e.rand.IntN(4))
		return
	}
	slices.Sort(onlyHere)
	for _, key := range e.custody.open(r.class, n.name) {
		if _, lacks := slices.BinarySearch(onlyHere, key); !lacks && r.span.contains(key) {
			e.carried(n, r.class, key)
		}
	}
	due := now + max(e.patience(now, r.class)/4, e.answerWait(now, n, r.class, len(onlyHere)))
	e.rand.Shuffle(len(onlyHere), func(i, j int) { onlyHere[i], onlyHere[j] = onlyHere[j], onlyHere[i] }) // it may refuse some for good
	slices.SortStableFunc(onlyHere, func(a, b Key) int { return int(s.items[b].Rank) - int(s.items[a].Rank) })
	for _, key := range onlyHere[:min(len(onlyHere), maxWantsOf)] {
		e.notices.add(notice{kind: kindHave, class: r.class, key: key, target: n.name, left: 1, due: due})
	}
	for _, key := range onlyThere {
		if e.want(now, n, key, r.class) == nil {
			e.tellPurged(n, key, r.class, due+r.class.patience())
		}
	}
}
