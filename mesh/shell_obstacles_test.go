package mesh_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

// A faultyDisk is a store that can lose a leaf or a proof, and can run out of space.
type faultyDisk struct {
	*meshtest.Store

	mu        sync.Mutex
	badLeaf   int  // unreadable until it is written again; -1 for none
	badProof  int  // the same for the proof of a group
	stuck     bool // writing does not cure them
	free      int64
	commitErr error // the result of every commit, if set
	failures  int   // of reads
	written   int   // leaves, those that were refused too
}

func (d *faultyDisk) set(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
}

func (d *faultyDisk) counts() (failures, written int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failures, d.written
}

func (d *faultyDisk) ReadLeaf(ctx context.Context, root blob.Root, leaf int) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if leaf == d.badLeaf {
		d.failures++
		return nil, mesh.ErrDamaged
	}
	return d.Store.ReadLeaf(ctx, root, leaf)
}

func (d *faultyDisk) ReadProof(ctx context.Context, root blob.Root, group int) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if group == d.badProof {
		d.failures++
		return nil, mesh.ErrDamaged
	}
	return d.Store.ReadProof(ctx, root, group)
}

func (d *faultyDisk) WriteLeaf(ctx context.Context, root blob.Root, leaf int, data []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.written++
	if d.free < int64(len(data)) {
		return mesh.ErrStoreFull
	}
	d.free -= int64(len(data))
	if leaf == d.badLeaf && !d.stuck {
		d.badLeaf = -1
	}
	return d.Store.WriteLeaf(ctx, root, leaf, data)
}

func (d *faultyDisk) WriteProof(ctx context.Context, root blob.Root, group int, proof []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if group == d.badProof && !d.stuck {
		d.badProof = -1
	}
	return d.Store.WriteProof(ctx, root, group, proof)
}

func (d *faultyDisk) CommitEach(ctx context.Context, txns [][]mesh.Op) []error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.commitErr != nil {
		return slices.Repeat([]error{d.commitErr}, len(txns))
	}
	return d.Store.CommitEach(ctx, txns)
}

func (d *faultyDisk) BlobSpace() (mesh.Space, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return mesh.Space{Disk: d.free, Quota: 1 << 40}, nil
}

// onFaultyDisk puts a faultyDisk between an agent and its store.
func onFaultyDisk(c *mesh.ShellConfig) *faultyDisk {
	d := &faultyDisk{Store: c.Store.(*meshtest.Store), badLeaf: -1, badProof: -1, free: 1 << 40}
	c.Store = d
	return d
}

type faultyNode struct {
	*testNode
	disk *faultyDisk
}

// startReader starts a node that wants the files of these tests.
func startReader(t *testing.T, n byte, limits mesh.Limits) (x faultyNode) {
	x.testNode = startNode(t, n, meshtest.NewStore(uint64(n)), func(c *mesh.ShellConfig) { x.disk, c.Limits = onFaultyDisk(c), limits })
	x.Watch([]identity.Tag{tagOf(9)}, nil)
	return x
}

func (x faultyNode) send(t *testing.T, size int) ([]byte, blob.Descriptor) {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{3}).Read(data)
	d := x.store.PutBlob(data)
	submit(t, x.testNode, blobBundle(t, d))
	return data, d
}

func (x faultyNode) wantFile(t *testing.T, d blob.Descriptor, want []byte) {
	t.Helper()
	if got, ok := x.store.Blob(d); !ok || !bytes.Equal(got, want) {
		t.Errorf("node %d has %d bytes of the file, want all %d", x.id[0], x.Transfer(d.Root).Coming.Bytes, len(want))
	}
}

// wantCalm checks that a node still has its links, and that no neighbour has broken the protocol.
func (x faultyNode) wantCalm(t *testing.T, links int) {
	t.Helper()
	got := x.Neighbours()
	if len(got) != links || slices.ContainsFunc(got, func(n mesh.Neighbour) bool { return n.Faults > 0 }) {
		t.Errorf("neighbours of node %d = %+v, want %d without faults", x.id[0], got, links)
	}
}

const threeGroups = 3 * blob.GroupLeaves * blob.LeafSize

var damages = map[string]struct {
	do     func(*faultyDisk)
	leaves int
}{
	"leaf":  {func(d *faultyDisk) { d.badLeaf = 40 }, 1},
	"proof": {func(d *faultyDisk) { d.badProof = 1 }, blob.GroupLeaves},
}

func TestDamageAtTheOnlyHolderIsReadOnce(t *testing.T) {
	for name, damage := range damages {
		for _, class := range []cla.Class{cla.LAN, cla.Radio} {
			t.Run(fmt.Sprint(name, "/", class), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					a, b := startReader(t, 1, mesh.Limits{}), startReader(t, 2, mesh.Limits{})
					_, d := a.send(t, threeGroups)
					a.disk.set(func() { damage.do(a.disk) })
					cut := join(t, a.testNode, b.testNode, 1, memcla.Options{Class: class})
					time.Sleep(10 * time.Minute)
					b.wantCalm(t, 1)
					cut()
					join(t, a.testNode, b.testNode, 2, memcla.Options{Class: class})
					time.Sleep(10 * time.Minute)
					if failures, _ := a.disk.counts(); failures != 1 {
						t.Errorf("failed reads = %d, want 1", failures)
					}
					if got, want := b.Transfer(d.Root).Coming.Bytes, uint64(threeGroups-damage.leaves*blob.LeafSize); got != want {
						t.Errorf("received bytes = %d, want %d", got, want)
					}
					if got := a.Obstacle(d.Root); !got.Damaged || got.Offered {
						t.Errorf("obstacle at the sender = %+v, want damaged and not offered", got)
					}
				})
			})
		}
	}
}

// The node in the middle of three has damage that the first can repair. It is a relay, or the
// sender itself.
func TestDamagedLeavesComeFromAnotherHolder(t *testing.T) {
	for name, damage := range damages {
		for _, role := range []string{"relay", "sender"} {
			t.Run(name+"/"+role, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					a, middle, c := startReader(t, 1, mesh.Limits{}), startReader(t, 2, mesh.Limits{}), startReader(t, 3, mesh.Limits{})
					data, d := map[string]faultyNode{"relay": a, "sender": middle}[role].send(t, threeGroups)
					join(t, a.testNode, middle.testNode, 1, lan)
					time.Sleep(time.Minute)
					used := middle.Status().BlobBytes
					middle.disk.set(func() { damage.do(middle.disk) })
					join(t, middle.testNode, c.testNode, 2, lan)
					time.Sleep(time.Minute)
					c.wantFile(t, d, data)
					c.wantCalm(t, 1)
					middle.wantCalm(t, 2)
					if middle.Obstacle(d.Root).Damaged {
						t.Error("the file is still damaged, want it repaired")
					}
					if got := middle.Status().BlobBytes; got != used {
						t.Errorf("quota used = %d, want %d as before", got, used)
					}
				})
			})
		}
	}
}

func TestRepairsOnABadSectorAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, relay, c := startReader(t, 1, mesh.Limits{}), startReader(t, 2, mesh.Limits{}), startReader(t, 3, mesh.Limits{})
		_, d := a.send(t, threeGroups)
		relay.disk.set(func() { relay.disk.badLeaf, relay.disk.stuck = 40, true })
		join(t, a.testNode, relay.testNode, 1, lan)
		join(t, relay.testNode, c.testNode, 2, lan)
		time.Sleep(30 * time.Minute)
		if failures, _ := relay.disk.counts(); failures != 4 {
			t.Errorf("failed reads = %d, want 4: the first and three after repairs", failures)
		}
		if got := relay.Obstacle(d.Root); !got.Damaged || got.Offered {
			t.Errorf("obstacle at the relay = %+v, want damaged and not offered", got)
		}
	})
}

// A sender of an earlier release leaves out what it cannot read, and goes on with the run.
func TestGapInARunIsNotRequestedAgain(t *testing.T) {
	for _, kind := range []string{"LEAF", "PROOF"} {
		r := newRig(t)
		a, b := r.node(1, nil), r.node(2, nil)
		giveBlob(t, a, 20*blob.LeafSize)
		b.watch(tagOf(9))
		r.connectWatching(a, b, cla.LAN, func(sent string) bool {
			if sent != kind {
				return true
			}
			last := a.raw[len(a.raw)-1]
			return kind == "LEAF" && last[2] != 9 && len(a.raw) < 1000 // type, run, leaf
		})
		r.advance(10 * time.Second)
		if got := b.sentFrames("BLOBWANT"); got > 3 {
			t.Errorf("without a %s: %d requests, want at most 3", kind, got)
		}
	}
}

func TestFileWaitsUntilAllOfItFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startReader(t, 1, mesh.Limits{}), startReader(t, 2, mesh.Limits{})
		b.disk.set(func() { b.disk.free = 10 * blob.LeafSize })
		data, d := a.send(t, threeGroups)
		join(t, a.testNode, b.testNode, 1, lan)
		time.Sleep(10 * time.Second)
		want := mesh.Shortage{Bytes: threeGroups - 10*blob.LeafSize}
		if got := b.Obstacle(d.Root).Shortage; got != want {
			t.Errorf("shortage at the recipient = %+v, want %+v", got, want)
		}
		if got := b.Status().LacksDisk; got != want.Bytes {
			t.Errorf("status lacks %d bytes of disk, want %d", got, want.Bytes)
		}
		if got := a.Obstacle(d.Root).Full; !slices.Equal(got, []mesh.PeerShortage{{Peer: b.id, Shortage: want}}) {
			t.Errorf("the sender knows of %+v, want %+v at the recipient", got, want)
		}
		_, before := b.disk.counts()
		time.Sleep(20 * time.Minute)
		if _, after := b.disk.counts(); after != before {
			t.Errorf("%d leaves were fetched while there was no space, want 0", after-before)
		}
		b.disk.set(func() { b.disk.free = int64(want.Bytes) })
		time.Sleep(3 * time.Second)
		b.wantFile(t, d, data)
		if here, there := b.Obstacle(d.Root).Shortage, a.Obstacle(d.Root).Full; here.Bytes > 0 || len(there) > 0 {
			t.Errorf("afterwards: shortage %+v, known to the sender %+v, want none", here, there)
		}
	})
}

func TestQuotaIsReportedToTheSender(t *testing.T) {
	for _, role := range []string{"recipient", "relay"} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := startReader(t, 1, mesh.Limits{}), startReader(t, 2, mesh.Limits{BlobBytes: 1 << 20})
				if role == "relay" {
					b.Watch(nil, []identity.Tag{tagOf(9)})
				}
				_, d := a.send(t, 3<<20)
				join(t, a.testNode, b.testNode, 1, lan)
				time.Sleep(2 * time.Minute)
				want := []mesh.PeerShortage{{Peer: b.id, Shortage: mesh.Shortage{Bytes: 2 << 20, Quota: true}}}
				if got := a.Obstacle(d.Root).Full; !slices.Equal(got, want) {
					t.Errorf("the sender knows of %+v, want %+v", got, want)
				}
			})
		})
	}
}

func TestDamageOnASharedChannel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		var disks []*faultyDisk
		e.configure = func(c *mesh.ShellConfig) { disks = append(disks, onFaultyDisk(c)) }
		a, b := e.start(1), e.start(2)
		b.Watch([]identity.Tag{tagOf(9)}, nil)
		disks[0].set(func() { disks[0].badLeaf = 2 })
		airBytes := func() (n int) { // in the second half of an hour
			time.Sleep(30 * time.Minute)
			e.locked(func() { e.recorded = nil })
			time.Sleep(30 * time.Minute)
			e.locked(func() { n = len(slices.Concat(e.recorded...)) })
			return n
		}
		idle := airBytes()
		d := e.share(a, 6*blob.LeafSize)
		e.soon("the other leaves arrive", func() bool { return b.Transfer(d.Root).Coming.Bytes == 5*blob.LeafSize })
		if got, most := airBytes()-idle, 30*60*8000/1000; got > most {
			t.Errorf("%d bytes on the air in 30 minutes besides the %d of an idle channel, want at most %d, a thousandth of its capacity", got, idle, most)
		}
		if failures, _ := disks[0].counts(); failures != 1 || !a.Obstacle(d.Root).Damaged {
			t.Errorf("failed reads = %d, obstacle %+v; want 1 and damaged", failures, a.Obstacle(d.Root))
		}
	})
}

func TestRefusalForSpaceIsExplained(t *testing.T) {
	refusalIsExplained(t, mesh.ErrStoreFull, mesh.WaitSpace)
}

func TestANeighboursDiskErrorIsExplained(t *testing.T) {
	refusalIsExplained(t, syscall.EIO, mesh.WaitPeerStore)
}

func refusalIsExplained(t *testing.T, cause error, want mesh.Wait) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startReader(t, 1, mesh.Limits{}), startReader(t, 2, mesh.Limits{})
		b.disk.set(func() { b.disk.commitErr = cause })
		join(t, a.testNode, b.testNode, 1, lan)
		msg, _ := makeBundle(t, tagOf(9), 1, 500, bundle.Routine)
		submit(t, a.testNode, msg)
		time.Sleep(time.Minute)
		if got := a.Explain(msg.ID()); got.Waits != want || got.Peer != b.id {
			t.Errorf("it waits for %v at %v, want %v at %v", got.Waits, got.Peer, want, b.id)
		}
		b.disk.set(func() { b.disk.commitErr = nil })
		time.Sleep(30 * time.Minute)
		if got := a.Explain(msg.ID()).Waits; got != mesh.WaitReceipt {
			t.Errorf("with a working store it waits for %v, want the receipt", got)
		}
	})
}
