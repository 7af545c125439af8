package fileseal

import (
	"fmt"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
)

// runPlain is the plaintext of a full run, bytes.
const runPlain = runLeaves * leafPlain

// A leafCutter cuts a stream into leaves. Up to maxWorkers runs of them are encrypted while
// the caller reads on. A full run waits until it is known whether more follows, because
// the last leaf is marked.
type leafCutter struct {
	out    LeafWriter
	cipher identity.Cipher
	run    sealing   // being filled
	busy   []sealing // the oldest first
	length uint64
	next   int // the first leaf of run
}

// A sealing is a run of leaves with its buffers.
type sealing struct {
	first         int
	plain, sealed []byte
	done          chan struct{}
}

func (c *leafCutter) Write(b []byte) (int, error) {
	written := len(b)
	for len(b) > 0 {
		if len(c.run.plain) == runPlain {
			c.begin(false)
			if err := c.drain(maxWorkers - 1); err != nil {
				return 0, err
			}
		}
		n := min(len(b), runPlain-len(c.run.plain))
		c.run.plain = append(c.run.plain, b[:n]...)
		b = b[n:]
		c.length += uint64(n)
	}
	return written, nil
}

var zeroPage [4096]byte

func (c *leafCutter) zeros(n uint64) error {
	for n > 0 {
		m := min(n, uint64(len(zeroPage)))
		if _, err := c.Write(zeroPage[:m]); err != nil {
			return err
		}
		n -= m
	}
	return nil
}

func (c *leafCutter) close() error {
	c.begin(true)
	return c.drain(0)
}

// begin starts to encrypt the run that was filled.
func (c *leafCutter) begin(last bool) {
	r := c.run
	leaves := max(1, (len(r.plain)+leafPlain-1)/leafPlain)
	size := len(r.plain) + leaves*identity.SealOverhead
	r.first = c.next
	r.sealed = slices.Grow(r.sealed[:0], size)[:size]
	r.done = make(chan struct{})
	c.run = sealing{}
	c.busy = append(c.busy, r)
	c.next += leaves
	go func() {
		defer close(r.done)
		for i := range leaves {
			piece := r.plain[i*leafPlain : min((i+1)*leafPlain, len(r.plain))]
			c.cipher.AppendSeal(r.sealed[:i*blob.LeafSize], piece, leafAAD(r.first+i, last && i == leaves-1))
		}
	}()
}

// drain writes the oldest runs until at most keep are left, and reuses their buffers.
func (c *leafCutter) drain(keep int) error {
	for len(c.busy) > keep {
		r := c.busy[0]
		c.busy = c.busy[1:]
		<-r.done
		i := r.first
		for leaf := range slices.Chunk(r.sealed, blob.LeafSize) {
			if err := c.out.WriteLeaf(i, leaf); err != nil {
				return fmt.Errorf("envelope: encrypt file: write leaf %d: %w", i, err)
			}
			i++
		}
		c.run = sealing{plain: r.plain[:0], sealed: r.sealed}
	}
	return nil
}
