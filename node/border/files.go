package border

import (
	"context"
	"errors"
	"slices"
	"sync"

	"outrider/mesh/blob"
	"outrider/store"
)

// files transfers encrypted files (blobs) between two federation gateways, once the bundles
// that refer to them have been forwarded. A blob is identified by its root hash and divided
// into chunks called leaves. Leaves are requested in groups that share one Merkle proof, up to
// maxAsks groups at a time in each direction. The store verifies each leaf, and knows which leaves it
// has after a disconnection.
type files struct {
	c     *connection
	blobs *store.Blobs

	mu          sync.Mutex
	lacking     []blob.Root        // incomplete blobs, requested round-robin
	exhausted   map[blob.Root]bool // blobs of which the other side has no more leaves yet
	asked       []frame            // this side's outstanding requests, oldest first
	askLimit    int                // how many the other side accepts
	written     []int              // leaves received for the oldest
	serving     []frame            // the other side's requests, oldest first; their Leaves are those still to be sent
	proven      bool               // the proof for the oldest has been sent
	peerWaiting map[blob.Root]bool // blobs for which the other side waits for frameMore
}

// maxAsks is how many requests may be outstanding. With one, the link idles for a round trip after each group.
const maxAsks = 2

func newFiles(c *connection) *files {
	fs := &files{c: c, blobs: c.b.Store.Blobs(), askLimit: 1, exhausted: map[blob.Root]bool{}, peerWaiting: map[blob.Root]bool{}}
	if c.conn.queuesAsks {
		fs.askLimit = maxAsks
	}
	return fs
}

// fetch adds a blob to those that are requested from the other side.
func (fs *files) fetch(d blob.Descriptor) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if !d.Root.IsZero() && !slices.Contains(fs.lacking, d.Root) && fs.blobs.Create(d) == nil {
		fs.lacking = append(fs.lacking, d.Root)
	}
}

// retryAll makes all incomplete blobs eligible for a request again.
func (fs *files) retryAll() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	clear(fs.exhausted)
}

// leavesArrived tells the other side that this network's mesh has delivered more of a blob, if
// it is waiting for that.
func (fs *files) leavesArrived(root blob.Root) {
	fs.mu.Lock()
	peerWaits := fs.peerWaiting[root]
	delete(fs.peerWaiting, root)
	fs.mu.Unlock()
	if peerWaits {
		_ = fs.c.reply(frame{Kind: frameMore, Root: root[:]}) // if this fails, the other side retries by itself
	}
}

// next returns the next frame to send: a new request if one can be made, or else part of the
// answer to the other side's request, if the link has room for that.
func (fs *files) next(room bool) (frame, bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f, ok := fs.ask(); ok || !room || len(fs.serving) == 0 {
		return f, ok
	}
	return fs.serve(), true
}

// ask returns a request for the missing leaves of one group, unless too many are outstanding.
// The caller holds fs.mu.
func (fs *files) ask() (frame, bool) {
	for n := len(fs.lacking); len(fs.asked) < fs.askLimit && n > 0; n-- {
		root := fs.lacking[0]
		fs.lacking = fs.lacking[1:]
		have, err := fs.blobs.Have(root)
		if err != nil || have.Full() {
			continue
		}
		fs.lacking = append(fs.lacking, root)
		group, ok := fs.nextGroup(root, have)
		if !ok || fs.exhausted[root] {
			continue
		}
		f := frame{Kind: frameAsk, Root: root[:], Place: uint32(group)}
		for i := range min(blob.GroupLeaves, have.Len()-group*blob.GroupLeaves) {
			if !have.Has(group*blob.GroupLeaves + i) {
				f.Leaves |= 1 << i
			}
		}
		fs.asked = append(fs.asked, f)
		return f, true
	}
	return frame{}, false
}

// nextGroup returns the first group of a blob that lacks leaves and is not requested yet.
func (fs *files) nextGroup(root blob.Root, have *blob.Bitmap) (group int, ok bool) {
	for leaf := have.NextMissing(0); leaf < have.Len(); leaf = have.NextMissing((group + 1) * blob.GroupLeaves) {
		group = leaf / blob.GroupLeaves
		if !slices.ContainsFunc(fs.asked, func(f frame) bool { return f.root() == root && int(f.Place) == group }) {
			return group, true
		}
	}
	return 0, false
}

// serve returns the next frame of the answer to the other side's request.
func (fs *files) serve() frame {
	ask := &fs.serving[0]
	root, group := ask.root(), int(ask.Place)
	if !fs.proven && ask.Leaves != 0 {
		fs.proven = true
		if p, err := fs.blobs.GroupProof(root, group); err == nil {
			if raw, err := p.MarshalBinary(); err == nil {
				return frame{Kind: frameProof, Root: ask.Root, Place: ask.Place, Data: raw}
			}
		}
		fs.peerWaiting[root], ask.Leaves = true, 0
	}
	for i := range blob.GroupLeaves {
		if ask.Leaves&(1<<i) == 0 {
			continue
		}
		ask.Leaves &^= 1 << i
		if leaf, err := fs.blobs.ReadLeaf(root, group*blob.GroupLeaves+i); err == nil {
			return frame{Kind: frameLeaf, Root: ask.Root, Place: uint32(group*blob.GroupLeaves + i), Data: leaf}
		}
		fs.peerWaiting[root] = true
	}
	fs.serving, fs.proven = fs.serving[1:], false
	return frame{Kind: frameDone}
}

func (fs *files) handleFrame(ctx context.Context, f frame) error {
	root := f.root()
	if f.Kind == frameAsk && (f.Place >= 1<<31/blob.GroupLeaves || !fs.c.offersFile(root)) {
		f.Leaves = 0 // it is answered in its turn, with frameDone alone
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	switch {
	case f.Kind == frameAsk && len(fs.serving) >= maxAsks:
		return errFrame
	case f.Kind == frameAsk:
		fs.serving = append(fs.serving, f)
		return nil
	case f.Kind == frameMore:
		delete(fs.exhausted, root)
		return nil
	case len(fs.asked) == 0 || f.Kind != frameDone && root != fs.asked[0].root():
		return errFrame
	case f.Kind == frameDone:
		return fs.finish(ctx)
	}
	err := fs.put(root, f)
	if errors.Is(err, blob.ErrMismatch) || errors.Is(err, blob.ErrMalformed) {
		return errors.Join(errFrame, err)
	} else if err != nil { // the disk is full, or the file has expired
		return errLater
	}
	return nil
}

func (fs *files) put(root blob.Root, f frame) error {
	if f.Kind == frameProof {
		p, err := blob.ParseProof(f.Data)
		if err != nil {
			return err
		}
		return fs.blobs.PutGroupProof(root, int(f.Place), p)
	}
	if f.Place/blob.GroupLeaves != fs.asked[0].Place || slices.Contains(fs.written, int(f.Place)) {
		return blob.ErrMalformed
	}
	err := fs.blobs.PutLeaf(root, int(f.Place), f.Data)
	if err == nil {
		fs.written = append(fs.written, int(f.Place))
	}
	return err
}

// finish makes the leaves received for the oldest request durable, and tells the agent.
func (fs *files) finish(ctx context.Context) error {
	if len(fs.asked) == 0 {
		return nil
	}
	root, written := fs.asked[0].root(), fs.written
	fs.asked, fs.written = fs.asked[1:], nil
	if len(written) == 0 || fs.blobs.Sync(ctx, root) != nil {
		fs.exhausted[root] = true
		return nil
	}
	fs.c.b.Agent.LeavesHere(root, written)
	return nil
}

// end keeps the leaves of a group that a disconnection has left unfinished.
func (fs *files) end(ctx context.Context) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	_ = fs.finish(ctx)
}
