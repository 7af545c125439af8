package commit

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// BucketLog is store.BucketVaultLog. A key is a user and an entry's number, and its value is one
// commit of that user's vault, encrypted.
const BucketLog = "vault-log"

func entryName(user identity.UserID, number uint64) string {
	return string(binary.BigEndian.AppendUint64(user[:], number))
}

// A logHead is the secret in the vault's files that opens the log.
type logHead struct {
	first        uint64  // number of the first entry that the files lack
	store        [8]byte // the store's epoch, which changes when the store loses data
	key, nextKey [32]byte
}

const headSize = 8 + 8 + 32 + 32

var headID = func() [16]byte {
	h := identity.Hash(identity.LabelKeystoreVault, []byte("log"))
	return [16]byte(h[:16])
}()

func newKey() (key [32]byte) {
	rand.Read(key[:])
	return key
}

// encode returns nil for a nil head.
func (h *logHead) encode() []byte {
	if h == nil {
		return nil
	}
	return slices.Concat(binary.BigEndian.AppendUint64(nil, h.first), h.store[:], h.key[:], h.nextKey[:])
}

func (h *logHead) wipe() {
	if h != nil {
		*h = logHead{}
	}
}

// readHead returns nil if the vault has no log.
func readHead(files chat.Vault) (*logHead, error) {
	b, err := files.Get(headID)
	defer clear(b)
	switch {
	case errors.Is(err, secret.ErrNone):
		return nil, nil
	case err != nil:
		return nil, err
	case len(b) != headSize:
		return nil, errors.New("a newer release wrote it: use that release")
	}
	return &logHead{first: binary.BigEndian.Uint64(b), store: [8]byte(b[8:]), key: [32]byte(b[16:]), nextKey: [32]byte(b[48:])}, nil
}

// open decrypts an entry, and returns nil if it cannot.
func (h *logHead) open(entry chat.Pair) changes {
	plain, err := identity.Open(h.key, entry.Value, []byte(entry.Key))
	if err != nil {
		plain, err = identity.Open(h.nextKey, entry.Value, []byte(entry.Key))
	}
	if err != nil {
		return nil
	}
	defer clear(plain)
	return parseChanges(plain)
}

// openLoggedVault reads the log that a crash has left. It writes nothing.
func openLoggedVault(store stagingStore, user identity.UserID, files chat.Vault, log *slog.Logger) (*loggedVault, error) {
	v := &loggedVault{store: store, user: user, files: files, log: log, writing: make(chan struct{}, 1), staged: changes{}, logged: changes{}}
	v.queue = newFileQueue(files)
	head, err := readHead(files)
	if err != nil {
		return nil, fmt.Errorf("read the key of the vault's log: %w", err)
	}
	defer head.wipe()
	if head != nil {
		v.stale = true
		v.next = head.first
		v.lost = head.store != store.Epoch()
	}
	for entry, err := range store.List(BucketLog, string(user[:])) {
		if err != nil {
			return nil, fmt.Errorf("read the vault's log: %w", err)
		}
		if len(entry.Key) != len(user)+8 {
			continue
		}
		number := binary.BigEndian.Uint64([]byte(entry.Key[len(user):]))
		if head != nil && number >= head.first {
			c := head.open(entry)
			v.lost = v.lost || c == nil || number != v.next
			for id, value := range c {
				v.logged.set(id, value)
			}
		}
		v.stale = true
		v.next = max(v.next, number+1)
	}
	return v, nil
}

// maxDeletions fit in one commit of the store.
const maxDeletions = 512

// deleteEntries deletes the entries whose numbers are below end, lazily.
func (v *loggedVault) deleteEntries(end uint64) error {
	var ops []chat.Op
	for entry, err := range v.store.List(BucketLog, string(v.user[:])) {
		if err != nil {
			return err
		}
		if entry.Key < entryName(v.user, end) {
			ops = append(ops, chat.DeleteKV{Bucket: BucketLog, Key: entry.Key})
		}
	}
	for some := range slices.Chunk(ops, maxDeletions) {
		if err := v.store.Stage(context.Background(), some...); err != nil {
			return err
		}
	}
	return nil
}
