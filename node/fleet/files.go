package fleet

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"

	"outrider/mesh/blob"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/fileseal"
	"outrider/node/fleet/note"
	"outrider/node/internal/base/space"
	"outrider/store"
)

// runningProgram opens the binary of this process, even if its file has been replaced.
const runningProgram = "/proc/self/exe"

type leafWriter struct{ *store.BlobWriter }

func (w leafWriter) WriteLeaf(_ int, data []byte) error { return w.BlobWriter.WriteLeaf(data) }

// blobLeaves reads one blob's leaves, for decryption.
type blobLeaves struct {
	blobs *store.Blobs
	root  blob.Root
}

func (l blobLeaves) ReadLeaf(i int) ([]byte, error) { return l.blobs.ReadLeaf(l.root, i) }

// storeBlob compresses and encrypts a program or a delta into a new blob.
func (e *env) storeBlob(ctx context.Context, arch string, content io.Reader) (note.Program, error) {
	w, err := e.Blobs.NewWriter()
	if err != nil {
		return note.Program{}, err
	}
	sum := sha256.New()
	seal, err := fileseal.EncryptRootless(io.TeeReader(content, sum), leafWriter{w}, envelope.PadBucket)
	if err != nil {
		return note.Program{}, errors.Join(err, w.Abort())
	}
	d, err := w.Finish(ctx)
	return note.Program{
		Arch: arch, SHA256: [32]byte(sum.Sum(nil)), Size: int64(seal.Size),
		Root: d.Root, Length: d.Length, Key: seal.Key, Stream: seal.Stream, Packed: seal.Packed,
	}, err
}

// hasBlob reports whether all of p's blob is stored.
func (e *env) hasBlob(p note.Program) bool {
	have, err := e.Blobs.Have(p.Root)
	return err == nil && have.Full()
}

func (e *env) decryptBlob(w io.Writer, p note.Program) error {
	return fileseal.Decrypt(p.Seal(), blobLeaves{e.Blobs, p.Root}, w)
}

// tempFile creates a file without a name, so that a crash leaves nothing.
func (e *env) tempFile() (*os.File, error) {
	file, err := os.CreateTemp(e.Home.Place(), ".upload-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// decryptToTemp returns a temporary file with the content of p's blob.
func (e *env) decryptToTemp(p note.Program) (*os.File, error) {
	if err := space.On(e.Home.Place(), e.Settings.FreeFloor()).Ask(p.Size); err != nil {
		return nil, err
	}
	file, err := e.tempFile()
	if err != nil {
		return nil, err
	}
	if err := e.decryptBlob(file, p); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// pipe runs write and read concurrently, and connects them. An error of write reaches read as
// an error of its reader.
func pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(write(w))
	}()
	err := read(r)
	r.Close()
	<-written
	return err
}
