package depot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
)

// A linked file is an entry of the spool without data of its own: it is read from a message that has
// the same bytes. A package for twelve users of one node is thus on its disk once.

// sendPackage sends a file of the spool as it is, and links it to its message.
func (h Depot) sendPackage(ctx context.Context, to string, f Entry, once string, r *spoolFile) (string, error) {
	id, err := h.SendFile(ctx, to, Held{Name: f.Name, Type: PackageType, ContentID: f.Hash}, once, io.NewSectionReader(r, 0, f.Size))
	if err == nil {
		h.Spool.link(f.Hash, id)
	}
	return id, err
}

// link replaces a file's data by a reference to a message with the same bytes. After a failure the
// data stays, which costs only space.
func (s *Spool) link(hash, message string) {
	if s.MessageKey == nil || s.OpenMessage == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at, r, err := s.find(hash)
	if err != nil {
		return
	}
	if !r.linked {
		r = record{Entry: r.Entry, linked: true}
	}
	r.keys, err = s.with(r.keys, message)
	if err != nil || at.writeMeta(r) != nil {
		return
	}
	_ = eraseData(at.path(r.Hash, ".data")) // it is absent if the file was linked before
}

// eraseData deletes a data file. It overwrites the salt first, without which the blocks that
// stay on the disk do not decrypt.
func eraseData(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, saltSize))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(path))
}

// A messageReader reads the file of a message from its start.
type messageReader struct {
	io.ReadCloser
	offset int64
	// copy returns the same file with random access.
	copy func() (*spoolFile, error)
}

// openLinked opens a linked file through the first of its messages that can be read.
func (s *Spool) openLinked(r record) (*spoolFile, error) {
	err := ErrNotFound
	for _, k := range r.keys {
		if s.OpenMessage == nil {
			break
		}
		link := &messageReader{copy: func() (*spoolFile, error) { return s.temporaryCopy(k.message, r.Size) }}
		link.ReadCloser, err = s.OpenMessage(k.message)
		if err == nil {
			return &spoolFile{link: link, size: r.Size, at: -1}, nil
		}
	}
	return nil, err
}

func (f *spoolFile) isLinked() bool { return f.link != nil }

// loadLinked reads a chunk from the message. A download only moves forward. For a reader that goes
// back, as one of a zip file does, it switches to a temporary copy.
func (f *spoolFile) loadLinked(i int64) error {
	f.at = -1
	start := i * chunkSize
	if start < f.link.offset {
		f.link.Close() // first, to release its memory
		copied, err := f.link.copy()
		if err != nil {
			return err
		}
		f.f, f.aead = copied.f, copied.aead
		return f.load(i)
	}
	f.plain = make([]byte, min(chunkSize, f.size-start))
	_, err := io.CopyN(io.Discard, f.link, start-f.link.offset)
	if err == nil {
		_, err = io.ReadFull(f.link, f.plain)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("its message is shorter") // callers would take those errors for the file's end
	}
	if err != nil {
		f.link.offset = f.size // the position is unknown
		return fmt.Errorf("atak: read file: %w", err)
	}
	f.at, f.link.offset = i, start+int64(len(f.plain))
	return nil
}

// temporaryCopy encrypts a message's file into a file without a name, whose salt is stored nowhere.
func (s *Spool) temporaryCopy(message string, size int64) (*spoolFile, error) {
	r, err := s.OpenMessage(message)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	f, err := os.CreateTemp(s.dir, "new-*")
	if err != nil {
		return nil, fmt.Errorf("atak: read file: %w", err)
	}
	_ = os.Remove(f.Name()) // or else Sweep removes it
	salt := make([]byte, saltSize)
	rand.Read(salt) // documented never to fail
	if _, _, err := s.write(f, make([]byte, saltSize), salt, r, size); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &spoolFile{f: f, aead: s.seal(salt, "data"), size: size, at: -1}, nil
}
