package sim

import (
	"fmt"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
)

// write starts a simulated disk write, which commits all waiting transactions with one sync.
func (n *Node) write() {
	if n.writing || len(n.commits) == 0 {
		return
	}
	n.writing = true
	n.Later(n.writeTime(), func() {
		results := n.apply()
		n.writing = false
		n.Step(mesh.Committed{Results: results})
		n.write()
	})
}

func (n *Node) writeTime() time.Duration {
	if n.WriteTime == nil {
		return 0
	}
	return n.WriteTime()
}

// apply commits the waiting transactions to the store.
func (n *Node) apply() (results []mesh.CommitResult) {
	list := n.commits
	n.commits = nil
	for _, c := range list {
		err := n.complete(c.Ops)
		if err == nil {
			err = n.Store.Commit(background, c.Ops)
		}
		if n.World.Hooks.Committed != nil {
			n.World.Hooks.Committed(n, c, err)
		}
		for _, op := range c.Ops {
			if p, ok := op.(mesh.PutBundle); ok && p.Token != 0 {
				n.release(p.Token)
			}
		}
		results = append(results, mesh.CommitResult{Commit: c.Commit, Err: err})
	}
	return results
}

// complete fills in the data to which the machine's operations only refer: payloads and stored
// purge records.
func (n *Node) complete(ops []mesh.Op) error {
	for i, op := range ops {
		switch op := op.(type) {
		case mesh.PutBundle:
			op.Payload = n.payloads[op.Token]
			if op.Check && !n.World.shared.hasHash(op.Payload, op.Record.PayloadHash) {
				return mesh.ErrVerify
			}
			ops[i] = op
		case mesh.SetTombstone:
			t, err := n.Store.Tombstone(background, op.ID)
			if err != nil {
				return fmt.Errorf("sim: read purge record: %w", err)
			}
			ops[i] = op.On(t)
		}
	}
	return nil
}

// writeBlobs starts a simulated disk write for the waiting file operations.
func (n *Node) writeBlobs() {
	if n.writingBlobs || len(n.blobOps) == 0 {
		return
	}
	n.writingBlobs = true
	n.Later(n.writeTime(), func() {
		list := n.blobOps
		n.blobOps, n.writingBlobs = nil, false
		for _, out := range list {
			n.blobOp(out)
		}
		n.writeBlobs()
	})
}

func (n *Node) blobOp(out mesh.Output) {
	done := func(root blob.Root, group, leaf int, err error) {
		if err == nil {
			err = n.Store.SyncBlobs(background, []blob.Root{root})
		}
		n.Step(mesh.BlobsWritten{Results: []mesh.BlobResult{{Root: root, Group: group, Leaf: leaf, Err: err}}})
	}
	switch o := out.(type) {
	case mesh.OpenBlob:
		have, err := n.Store.OpenBlob(background, o.Blob)
		n.Step(mesh.BlobOpened{Blob: o.Blob, Have: have, Err: err})
	case mesh.DropBlob:
		n.must(n.Store.DropBlob(background, o.Root))
	case mesh.WriteProof:
		err := n.Store.WriteProof(background, o.Root, o.Group, n.payloads[o.Token])
		n.release(o.Token)
		done(o.Root, o.Group, -1, err)
	case mesh.WriteLeaf:
		err := n.Store.WriteLeaf(background, o.Root, o.Leaf, n.payloads[o.Token])
		n.release(o.Token)
		done(o.Root, o.Leaf/blob.GroupLeaves, o.Leaf, err)
	}
}

// Tokens returns the number of payloads held for the agent, and the number that it still needs.
// They differ only if the agent has leaked one.
func (n *Node) Tokens() (kept, needed int) {
	st := n.Machine.Status(n.Time())
	needed = st.Partials + st.LeafParts + st.Put + st.Judging
	for _, c := range n.commits {
		for _, op := range c.Ops {
			if p, ok := op.(mesh.PutBundle); ok && p.Token != 0 {
				needed++
			}
		}
	}
	for _, o := range n.blobOps {
		switch o.(type) {
		case mesh.WriteLeaf, mesh.WriteProof:
			needed++
		}
	}
	return len(n.payloads), needed
}
