package envelope

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
)

// A company is devices of a user each. By default the second is a holder of every tree.
type company struct {
	*world
	all    []*node
	in     []*node
	direct map[*node]EpochID // of the first with others

	holder  int           // index in all, for the next tree
	standby time.Duration // of the next epoch
}

func newCompany(t fataler, n int) *company {
	c := &company{world: newWorld(t), direct: map[*node]EpochID{}, holder: 1}
	for i := range n {
		d := c.node(byte(i/200), byte(i%200))
		d.self.User = identity.UserID{byte(i >> 8), byte(i), 1}
		d.self.Group = func(identity.Conversation, identity.UserID, []identity.UserID) error { return nil }
		c.certs[d.self.Device] = Device{d.self.User, d.self.Key.Public()}
		d.restart()
		c.all = append(c.all, d)
	}
	c.in = slices.Clone(c.all)
	return c
}

func (c *company) drop(ns ...*node) {
	c.in = slices.DeleteFunc(c.in, func(n *node) bool { return slices.Contains(ns, n) })
}

// A sent is a start with its messages sealed.
type sent struct {
	Start
	step *mail
	warm map[identity.DeviceID]mail
}

func (n *node) sealStart(e EpochID, body []byte) mail {
	n.world.t.Helper()
	d, err := n.Draft(e)
	if err != nil {
		n.world.t.Fatal(err)
	}
	h := header(d.Tag(), d.PurgeKey())
	payload, err := d.Seal(h, Inner{Type: TypeStart, Sent: uint64(n.world.clock().UnixMilli()), TTL: time.Hour, Body: body})
	if err != nil {
		n.world.t.Fatal(err)
	}
	return mail{tag: d.Tag(), header: h, payload: payload}
}

// issue starts an epoch for those who are in, and puts it into use.
func (c *company) issue(by *node) sent {
	c.t.Helper()
	opts := LargeOptions{
		EpochOptions: EpochOptions{Header: headerFunc, Group: squad, Standby: c.standby}, Deal: c.standby > 0,
		Holders: []identity.UserID{c.all[c.holder].self.User}, Warm: map[identity.DeviceID]EpochID{},
	}
	var to []Recipient
	for _, n := range c.in {
		if n != by {
			to = append(to, n.recipient())
			if e, warm := c.direct[n]; warm && by == c.all[0] {
				opts.Warm[n.self.Device] = e
			}
		}
	}
	start, err := by.StartLarge(to, opts)
	if err != nil {
		c.t.Fatal(err)
	}
	s := sent{Start: start, warm: map[identity.DeviceID]mail{}}
	if s.Step != nil {
		s.step = new(by.sealStart(s.In, s.Step))
	}
	for n, e := range c.direct {
		if slices.Contains(s.Warm, n.self.Device) {
			s.warm[n.self.Device] = by.sealStart(e, s.Secret)
		}
	}
	by.send(s.ID, "in use")
	c.pass(time.Second)
	return s
}

func (n *node) takeStart(m mail) error {
	o, err := n.open(m)
	if err != nil {
		return err
	}
	if _, err := n.OpenStart(o); err != nil {
		n.Refuse(o)
		return err
	}
	return errors.Join(n.Accept(o), n.Commit())
}

// take opens what of a start is for a device, as chat does.
func (n *node) take(s sent) error {
	first := func() error {
		if i := slices.IndexFunc(s.Wraps, func(w Wrap) bool { return w.Device == n.self.Device }); i >= 0 {
			_, err := n.OpenEpoch(s.Wraps[i].Tag, s.Wraps[i].Header, s.Wraps[i].Payload)
			return errors.Join(err, n.Commit())
		}
		if m, ok := s.warm[n.self.Device]; ok {
			return n.takeStart(m)
		}
		if s.step == nil {
			return ErrNotForUs
		}
		return n.takeStart(*s.step)
	}
	if err := first(); !errors.Is(err, ErrOpening) {
		return err
	}
	if !slices.Contains(n.Tags(), s.Opening.Tag) {
		return errors.New("the opening is not watched for")
	}
	if info, err := n.OpenEpoch(s.Opening.Tag, s.Opening.Header, s.Opening.Payload); err != nil || !info.Opening {
		return fmt.Errorf("opening: %w", err)
	}
	return first()
}

// change has all who are in follow a new epoch, and nobody else.
func (c *company) change(by *node, want Transport, wraps int) sent {
	c.t.Helper()
	s := c.issue(by)
	if want != 0 && (s.Transport != want || len(s.Wraps) != wraps) {
		c.t.Fatalf("transport %d with %d wraps, want %d with %d", s.Transport, len(s.Wraps), want, wraps)
	}
	m := by.send(s.ID, "to all")
	for i, n := range c.all {
		if n == by {
			continue
		}
		err := n.take(s)
		if in := slices.Contains(c.in, n); in != (err == nil) {
			c.t.Fatalf("device %d, in: %v: %v", i, in, err)
		} else if in {
			n.receive(m)
		} else {
			n.refuse(m, ErrUnknownEpoch)
		}
	}
	return s
}

func TestTransportsOfALargeGroup(t *testing.T) {
	c := newCompany(t, 13)
	dealer, holder, member, late := c.all[0], c.all[1], c.all[2], c.all[12]
	c.drop(late)
	c.change(dealer, TransportCold, 11)
	c.in = append(c.in, late)
	if s := c.change(member, TransportParent, 1); s.Opening != nil {
		t.Error("one wrap needs no opening")
	}
	for _, n := range c.all {
		n.restart()
	}
	c.drop(c.all[3])
	c.change(holder, TransportSubtree, 1) // who came after the tree gets a wrap
	c.drop(c.all[4], late)
	c.change(dealer, TransportSubtree, 0)
	c.drop(c.all[5])
	c.change(member, TransportCold, 8) // has no more than a path
	c.drop(c.all[6])
	c.change(dealer, TransportCold, 7) // the newest tree is another's
	c.drop(holder)
	c.change(dealer, TransportCold, 6) // who is removed has the whole tree

	c.pass(RefreshAge - time.Minute)
	c.in = append(c.in, late)
	s := c.change(member, TransportParent, 1)
	c.pass(time.Minute)
	for _, n := range []*node{dealer, late} {
		if info, _ := n.Info(s.ID); !info.Due {
			t.Error("a step has made old keys young")
		}
	}
	for _, n := range c.in[1:] {
		c.direct[n] = dealer.start(n)
	}
	c.change(dealer, TransportCold, 7) // what is due is renewed cold, though all are warm
	c.drop(late)
	c.change(member, TransportCold, 6)
	c.drop(member)
	delete(c.direct, c.all[7])
	c.change(dealer, TransportPairs, 1)
}

// All who were ever removed put together what their vaults hold, and open no seal of a later step.
func TestTheRemovedTogetherOpenNothing(t *testing.T) {
	for seed := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, 20))
		c := newCompany(t, 9+r.IntN(12))
		dealt := c.change(c.all[0], 0, 0)
		hash := c.all[0].epochs.byID[dealt.ID].hash
		opens := func(n *node, s sent) bool {
			body, err := parseStartBody(s.Step)
			if err != nil || body.Secret != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			for _, v := range n.disk.durable {
				for k := range slices.Chunk(v[:len(v)/32*32], 32) {
					for seal := range slices.Chunk(body.Seals, branchSealSize) {
						for _, try := range []key{key(k), key(k).ofBranch(branch(seal[0])<<8 | branch(seal[1]))} {
							if _, err := try.open(seal[2:], branchAAD(hash, s.ID)); err == nil {
								return true
							}
						}
					}
				}
			}
			return false
		}
		for len(c.in) > 4 {
			c.drop(c.in[2+r.IntN(len(c.in)-2)])
			s := c.change(c.all[r.IntN(2)], TransportSubtree, 0)
			for i, n := range c.all {
				if opens(n, s) != slices.Contains(c.in, n) {
					t.Fatalf("seed %d: device %d, in: %v", seed, i, slices.Contains(c.in, n))
				}
			}
		}
	}
}

func TestCoverHasWhoIsInAndNobodyElse(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		in := make([]bool, 2+r.IntN(MaxMembers-1)>>r.IntN(9))
		out := r.IntN(1 + len(in)>>r.IntN(9))
		for i, at := range r.Perm(len(in)) {
			in[at] = i >= out
		}
		branches := cover(in)
		if len(branches) > max(2, out*len(pathOf(0, len(in)))) {
			t.Fatalf("%d branches for %d of %d", len(branches), out, len(in))
		}
		for slot := range in {
			if slices.ContainsFunc(pathOf(slot, len(in)), func(b branch) bool { return slices.Contains(branches, b) }) != in[slot] {
				t.Fatalf("slot %d of %v: %v", slot, in, branches)
			}
		}
	}
}

// The vault has few secrets of a large epoch, none of which gives a used chain back, and none at its end.
func TestSeedsOfChains(t *testing.T) {
	c := newCompany(t, 11)
	reader := c.all[10]
	reader.prekeys()
	before := len(reader.disk.durable)
	s := c.change(c.all[0], 0, 0)
	for i, n := range c.all[:10] {
		m := n.send(s.ID, "once")
		reader.receive(m)
		reader.restart()
		reader.refuse(m, ErrDuplicate)
		if _, _, err := reader.epochs.byID[s.ID].member(n.epochs.byID[s.ID].slot).seed(reader.box); !isNone(err) {
			t.Fatalf("a seed is left above the chain of device %d: %v", i, err)
		}
	}
	c.all[0].receive(reader.send(s.ID, "last"))
	if err := reader.epochs.destroy(reader.epochs.byID[s.ID]); err != nil || len(reader.disk.durable) != before {
		t.Fatalf("%d secrets more than before the epoch: %v", len(reader.disk.durable)-before, err)
	}
}

// A member knows the secret, and can seal any opening with it.
func TestForgedOpenings(t *testing.T) {
	c := newCompany(t, 6)
	issuer, reader, outsider := c.all[0], c.all[2], c.all[5]
	c.drop(outsider)
	s := c.issue(issuer)
	w := s.Wraps[1]
	if _, err := reader.OpenEpoch(w.Tag, w.Header, w.Payload); !errors.Is(err, ErrOpening) {
		t.Fatal(err)
	}
	wrapped, e := reader.expected[s.Opening.Tag].wrapped, issuer.epochs.byID[s.ID]
	state := reader.disk.state()
	more := withMember(e.roster, outsider)
	resign := func(by *node, o *opening, change func(*Op)) {
		op := e.op
		change(&op)
		o.Op, _ = op.encode()
		sig := by.self.Key.Sign(identity.DomainEpoch, epochSigned(hashOp(c.network, o.Op), treeHash{}))
		o.Signature = sig[:]
	}
	open := func(change func(*opening)) error {
		o := opening{Op: e.opRaw, Signature: e.proof[32:], Come: e.roster.encode()}
		change(&o)
		fields, _ := identity.Marshal(o)
		plain, _ := pad(Pad64, fields, nil)
		_, err := reader.OpenEpoch(s.Opening.Tag, s.Opening.Header, wrapped.openingKey().seal(nil, plain, openingAAD(s.Opening.Header)))
		return err
	}
	for name, change := range map[string]func(*opening){
		"one more reader": func(o *opening) { o.Come = more.encode() },
		"signed by the forger": func(o *opening) {
			o.Come = more.encode()
			resign(c.all[3], o, func(op *Op) { op.RosterHash = hashRoster(o.Come) })
		},
		"of another secret":     func(o *opening) { resign(issuer, o, func(op *Op) { op.Commit[0]++ }) },
		"of a small group":      func(o *opening) { resign(issuer, o, func(op *Op) { op.Kind = OpGroup }) },
		"gone from nothing":     func(o *opening) { o.Gone = []byte{0, 0} },
		"without its signature": func(o *opening) { o.Signature = nil },
	} {
		if err := open(change); !errors.Is(err, ErrForged) && !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if reader.disk.state() != state {
		t.Fatal("a refused opening changed the state")
	}
	if err := open(func(*opening) {}); err != nil {
		t.Fatal("the control: ", err)
	}
}

// Keys of a tree that somebody else puts into a wrap would cut its reader off at the next removal.
func TestShareIsSigned(t *testing.T) {
	c := newCompany(t, 5)
	reader, w := c.all[2], c.issue(c.all[0]).Wraps[1]
	for seed, err := range reader.Keyring.prekeys.Seeds(w.Number) {
		x, _ := decapsulate(c.network, reader.self.Device, w.Number, seed, w.Payload[:encSize])
		plain, _ := x.frameKey().open(w.Payload[encSize:], frameAAD(w.Header))
		f, bad := parseFrame(plain)
		if err != nil || bad != nil {
			t.Fatal(err, bad)
		}
		f.Share[0]++
		plain, _ = f.encode(Pad64)
		w.Payload = x.frameKey().seal(bytes.Clone(w.Payload[:encSize]), plain, frameAAD(w.Header))
	}
	if _, err := reader.OpenEpoch(w.Tag, w.Header, w.Payload); !errors.Is(err, ErrForged) {
		t.Fatal(err)
	}
}

func TestWhoFloodsAGroupLosesTheirOwnEpochs(t *testing.T) {
	tier.Sweep(t)
	c := newCompany(t, 3)
	honest, flooder, reader := c.all[0], c.all[1], c.all[2]
	first := c.change(honest, 0, 0)
	for range maxGroupEpochs + 2 {
		if err := reader.take(c.issue(flooder)); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(reader.epochs.byID); n != maxGroupEpochs {
		t.Fatalf("%d epochs", n)
	}
	reader.receive(honest.send(first.ID, "not pushed out"))
	for i := len(reader.epochs.byID); i < maxEpochs; i++ {
		reader.epochs.byID[EpochID{0xff, 0xff, byte(i >> 8), byte(i)}] = &epoch{}
	}
	honest.start(reader) // a full keyring takes from the group
}

func FuzzStart(f *testing.F) {
	c := newCompany(f, 5)
	reader := c.all[2]
	c.change(c.all[0], 0, 0)
	c.drop(c.all[4])
	s := c.issue(c.all[0])
	e, from := c.all[0].epochs.byID[s.ID], reader.epochs.byID[s.In]
	gone, come := e.roster.since(from.roster)
	fields, _ := identity.Marshal(opening{Op: e.opRaw, Signature: e.proof[32:], Gone: gone, Come: come})
	f.Add(s.Step)
	f.Add(fields)
	pairs, _ := identity.Marshal(startBody{Epoch: s.ID[:], Pairs: make([]byte, pairSize), Opening: fields, Gone: gone})
	f.Add(pairs)
	f.Fuzz(func(t *testing.T, b []byte) {
		if info, err := reader.OpenStart(&Opened{Epoch: s.In, Inner: Inner{Body: b}}); err == nil && !info.Known && info.ID != s.ID {
			t.Fatal("an epoch that nobody started")
		}
		if _, err := reader.self.readOpening(key{}, b, from.roster); err == nil {
			t.Fatal("an opening of another secret")
		}
	})
}

// BenchmarkEpochs1000 is the memory of a device that holds 1,000 epochs of a room of 500, with
// a message in each. Its vault and records are in memory here, and count.
func BenchmarkEpochs1000(b *testing.B) {
	c := newCompany(b, 501)
	issuer, reader, other := c.all[0], c.all[2], c.all[500]
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}
	for b.Loop() {
		for i := range 1000 {
			if c.drop(other); i%2 == 0 {
				c.in = append(c.in, other)
			}
			s := c.issue(issuer)
			if err := reader.take(s); err != nil {
				b.Fatal(err)
			}
			reader.receive(issuer.send(s.ID, "text"))
		}
	}
	with := heap()
	reader.Keyring, reader.disk = nil, nil
	b.ReportMetric(with-heap(), "heap-MB")
	runtime.KeepAlive(c)
}

func TestWarmEpochsDoNotPutTheColdOneOff(t *testing.T) {
	c := newCompany(t, 8)
	c.change(c.all[2], TransportCold, 7)
	for _, want := range []Transport{TransportPairs, TransportCold} {
		c.pass(RefreshAge - time.Hour)
		c.drop(c.in[len(c.in)-1])
		for _, n := range c.in[1:] {
			c.direct[n] = c.all[0].start(n)
		}
		if s := c.change(c.all[0], 0, 0); s.Transport != want {
			t.Fatalf("transport %d, want %d", s.Transport, want)
		}
	}
}
