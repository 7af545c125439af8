package fileseal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
)

// errLeaf marks errors of the LeafReader.
var errLeaf = errors.New("read leaf")

// runLeaves is the number of leaves (chunks of an encrypted file) in a run, the batch that is
// decrypted at once: 256 KiB.
const runLeaves = 16

// A runDecrypter decrypts runs of leaves.
type runDecrypter struct {
	seal   Seal
	cipher identity.Cipher
	leaves LeafReader
	leaf   []byte       // reused buffer
	tree   blob.Builder // rebuilds the Merkle root, unless the reader implements Proven
}

// appendRun appends the plaintext of the run that starts at the given leaf. On error it returns
// the plaintext up to the failing leaf.
func (o *runDecrypter) appendRun(dst []byte, first int) (_ []byte, err error) {
	end := min(first+runLeaves, o.seal.Blob.Geometry().Leaves())
	dst = slices.Grow(dst, (end-first)*leafPlain)
	store, proven := o.leaves.(Proven)
	for i := first; i < end; i++ {
		if proven {
			o.leaf, err = store.AppendProven(o.leaf[:0], i)
		} else {
			o.leaf, err = o.leaves.ReadLeaf(i)
		}
		if err != nil {
			return dst, fmt.Errorf("%w %d: %w", errLeaf, i, err)
		}
		if dst, err = o.seal.appendLeaf(dst, o.cipher, i, o.leaf); err != nil {
			return dst, err
		}
		if !proven && o.tree.AddLeaf(o.leaf) != nil {
			return dst, forged(fmt.Sprintf("leaf %d", i))
		}
	}
	return dst, nil
}

// A leafStream reads the plaintext of all leaves in order. It decrypts the next run in the
// background while the current one is consumed.
type leafStream struct {
	runDecrypter
	next  int               // the first leaf of the next run to start
	ahead chan decryptedRun // delivers the background run; nil if none is running
	run   decryptedRun
	rest  []byte // the unread part of run
}

// A decryptedRun is the plaintext of a run, and the error or io.EOF that ends the stream after it.
type decryptedRun struct {
	plain []byte
	err   error
}

func newLeafStream(s Seal, leaves LeafReader) *leafStream {
	in := &leafStream{runDecrypter: runDecrypter{seal: s, cipher: s.cipher(), leaves: leaves}}
	in.begin(nil)
	return in
}

// begin starts decrypting the next run into buf, in the background.
func (s *leafStream) begin(buf []byte) {
	first, ahead := s.next, make(chan decryptedRun, 1)
	s.next, s.ahead = first+runLeaves, ahead
	go func() {
		plain, err := s.appendRun(buf[:0], first)
		if err == nil && first+runLeaves >= s.seal.Blob.Geometry().Leaves() {
			err = io.EOF
		}
		ahead <- decryptedRun{plain, err}
	}()
}

// wait waits for the background run, if any, and makes it the current one.
func (s *leafStream) wait() {
	if s.ahead != nil {
		s.run, s.ahead = <-s.ahead, nil
	}
}

// take returns up to n bytes, which are valid until the next call.
func (s *leafStream) take(n uint64) ([]byte, error) {
	for len(s.rest) == 0 {
		if s.run.err != nil {
			return nil, s.run.err
		}
		used := s.run.plain
		s.wait()
		s.rest = s.run.plain
		if s.run.err == nil {
			s.begin(used)
		}
	}
	b := s.rest[:min(n, uint64(len(s.rest)))]
	s.rest = s.rest[len(b):]
	return b, nil
}

func (s *leafStream) Read(b []byte) (int, error) {
	plain, err := s.take(uint64(len(b)))
	return copy(b, plain), err
}

// copyN writes the next n bytes to w, without an intermediate copy.
func (s *leafStream) copyN(w io.Writer, n uint64) error {
	for n > 0 {
		b, err := s.take(n)
		if err == nil {
			_, err = w.Write(b)
		}
		if err != nil {
			return err
		}
		n -= uint64(len(b))
	}
	return nil
}

// finish checks that the remaining plaintext is zero padding, and that the leaves match the
// blob's root.
func (s *leafStream) finish() error {
	for {
		b, err := s.take(runLeaves * leafPlain)
		if err == io.EOF {
			break
		}
		if err == nil {
			err = checkPadding(b)
		}
		if err != nil {
			return fmt.Errorf("envelope: decrypt file: %w", err)
		}
	}
	if _, proven := s.leaves.(Proven); proven {
		return nil
	}
	if root, _ := s.tree.Finish(); root != s.seal.Blob.Root {
		return forged("decrypt file: leaves are not those of the manifest")
	}
	return nil
}

func checkPadding(b []byte) error {
	if bytes.Count(b, []byte{0}) != len(b) {
		return malformed("padding is not zero")
	}
	return nil
}

// maxWorkers is the most goroutines that verify one file.
const maxWorkers = 4

// Verify returns the error that Decrypt would, without producing output. If the reader
// implements Proven (it verifies its leaves itself) and the file is not compressed, Verify
// decrypts in parallel. It then also skips the first checkedBytes, which an earlier Decrypt has
// already checked.
func Verify(s Seal, leaves LeafReader, checkedBytes uint64) error {
	if _, proven := leaves.(Proven); !proven || s.Packed {
		return Decrypt(s, leaves, io.Discard)
	}
	if err := s.Check(); err != nil {
		return err
	}
	total := int64(s.Blob.Geometry().Leaves())
	var next atomic.Int64
	next.Store(int64(min(checkedBytes, s.Stream) / leafPlain))
	var g errgroup.Group
	for range min(runtime.GOMAXPROCS(0), maxWorkers) {
		g.Go(func() (err error) {
			defer next.Add(total) // stops the other workers after an error
			o := runDecrypter{seal: s, cipher: s.cipher(), leaves: leaves}
			var plain []byte
			for err == nil {
				first := next.Add(runLeaves) - runLeaves
				if first >= total {
					return nil
				}
				if plain, err = o.appendRun(plain[:0], int(first)); err == nil {
					stream := s.Stream - min(s.Stream, uint64(first)*leafPlain)
					err = checkPadding(plain[min(stream, uint64(len(plain))):])
				}
			}
			return fmt.Errorf("envelope: verify file: %w", err)
		})
	}
	return g.Wait()
}
