package depot

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A file that belongs to a message must not outlive it. Its entry and its salt, without
// which the data does not decrypt, are therefore stored only under a key of that message.
// When the message is burned, recalled or expires, chat erases the key, whether or not the
// spool is open. Deleting the files later only frees their space.

// maxMessages limits the messages that keep one file alive. The oldest is dropped first.
const maxMessages = 64

// A record is a file's Entry together with its salt and message keys.
type record struct {
	Entry
	Salt []byte `json:"salt,omitempty"` // nil for an upload, whose data begins with it

	keys   []messageKey // of the live messages that have this file
	linked bool         // each of those messages has exactly these bytes, and the spool has no data file
}

type messageKey struct {
	message string
	key     [32]byte
}

// meta is the content of NAME.meta: the entry of an upload, or the record encrypted once
// for each message.
type meta struct {
	*Entry
	Copies []sealedRecord `json:"copies,omitempty"`
	Links  []sealedRecord `json:"links,omitempty"` // in place of Copies if the record is linked
}

type sealedRecord struct {
	Message string `json:"message"`
	Record  []byte `json:"record"`
}

var errEnded = fmt.Errorf("its message has ended: %w", ErrNotFound)

func (r record) encode() ([]byte, error) {
	plain, err := json.Marshal(r)
	if err != nil || len(plain) > maxMeta {
		return nil, errors.New("atak: keep file: its name is too long")
	}
	if len(r.keys) == 0 {
		return plain, nil
	}
	var m meta
	for _, k := range r.keys {
		m.Copies = append(m.Copies, sealedRecord{k.message, (&Spool{key: k.key}).Seal("copy", plain)})
	}
	if r.linked {
		m = meta{Links: m.Copies}
	}
	return json.Marshal(m)
}

// decode parses a decrypted meta file. It returns errEnded if all of the file's messages have been
// erased.
func (s *Spool) decode(plain []byte) (r record, err error) {
	var m meta
	if json.Unmarshal(plain, &m) != nil || m.Entry == nil && s.MessageKey == nil {
		return r, ErrNotFound
	}
	if m.Entry != nil {
		return record{Entry: *m.Entry}, nil
	}
	if len(m.Links) > 0 {
		m.Copies, r.linked = m.Links, true
	}
	why := errEnded
	for _, c := range m.Copies {
		key, err := s.MessageKey(c.Message)
		if err != nil {
			if !errors.Is(err, ErrNotFound) {
				why = err // locked or withheld, which may be temporary
			}
			continue
		}
		if plain, _ := (&Spool{key: key}).Unseal("copy", c.Record); json.Unmarshal(plain, &r) == nil {
			r.keys = append(r.keys, messageKey{c.Message, key})
		}
	}
	if len(r.keys) == 0 {
		return record{}, why
	}
	return r, nil
}

// with returns keys with the key of one more message added.
func (s *Spool) with(keys []messageKey, message string) ([]messageKey, error) {
	key, err := s.MessageKey(message)
	keys = slices.DeleteFunc(keys, func(k messageKey) bool { return k.message == message })
	return append(keys[max(0, len(keys)+1-maxMessages):], messageKey{message, key}), err
}

// sent binds a file to the message that it was sent as. If that fails, the file is removed: the
// message is durable and has the content.
func (s *Spool) sent(hash, message string) error {
	if s.MessageKey == nil || s.bind(hash, message) == nil {
		return nil
	}
	return s.remove(hash)
}

func (s *Spool) bind(hash, message string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, r, err := s.find(hash)
	if err != nil || r.linked {
		return err
	}
	if r.keys, err = s.with(r.keys, message); err != nil {
		return err
	}
	f, err := os.OpenFile(at.path(r.Hash, ".data"), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if r.Salt, err = r.saltOf(f); err != nil {
		return err
	}
	if err := at.writeMeta(r); err != nil {
		return err
	}
	_, err = f.WriteAt(make([]byte, saltSize), 0)
	return errors.Join(err, f.Sync())
}

func (r record) saltOf(data *os.File) ([]byte, error) {
	if r.Salt != nil {
		return r.Salt, nil
	}
	salt := make([]byte, saltSize)
	_, err := data.ReadAt(salt, 0)
	return salt, err
}

// Prune deletes the files whose messages have ended.
func (s *Spool) Prune() error {
	_, err := s.list()
	return err
}

// unlink deletes an entry by the path of its meta file.
func unlink(metaPath string) (err error) {
	for _, path := range []string{metaPath, strings.TrimSuffix(metaPath, ".meta") + ".data"} {
		if e := os.Remove(path); !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}
	return err
}

// SweepAll deletes expired files from the spools under dir. It needs no keys, so it also frees the
// space of users whose clients never return.
func SweepAll(dir string, now func() time.Time) (err error) {
	spools, _ := os.ReadDir(dir) // does not exist before the first spool
	for _, d := range spools {
		err = errors.Join(err, (&Spool{dir: filepath.Join(dir, d.Name()), now: now}).Sweep(false))
	}
	return err
}
