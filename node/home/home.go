// Package home manages a node's data directory: the state file, the node's key, its users'
// keystores and the process lock. Start with [Init] or [Open], which return a [Home]; [Look]
// inspects a directory without locking it. The package depends on neither the API nor the
// running node.
//
// Invariants:
//
//   - A password change also changes the key of the user's vault, which holds the secrets that
//     decrypt the user's messages. First the old vault key is stored encrypted with the new one,
//     then the keystore (the user's password-encrypted keys) is replaced, and then the vault is
//     rekeyed. So after any crash, the valid password opens the vault. TAK clients get the new
//     key encrypted for them. A login that began before the change must be repeated.
//   - When a user's keys are replaced after a forgotten password, writing the state file commits
//     the change. The old keystore and vault are moved to a subdirectory, still encrypted.
//   - A recovery sheet is the seed of the user's key in 24 words, so it works on any node of
//     the network.
//   - A setup code is never stored here. It is valid until it is used, it expires or the node
//     stops.
package home

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
	"outrider/store/keep"
)

// Errors of a data directory. Each message tells the user what to do.
var (
	// ErrNotInitialised means that the directory holds no node.
	ErrNotInitialised = errors.New("no node in this data directory; run `outrider init` first")
	// ErrStateLost means that the state file is missing, but data that depends on it is present.
	ErrStateLost = errors.New("this data directory holds keys or messages of a node, but its state file is missing; restore it from a backup, or use another --dir")
	// ErrInitialised means that the directory already holds a node.
	ErrInitialised = errors.New("this data directory already holds a node; `outrider up` starts it")
	// ErrNoNetwork means that the node belongs to no network yet.
	ErrNoNetwork = errors.New("this node belongs to no network yet; run `outrider network create NAME` or `outrider join`")
	// ErrHasNetwork means that the node already belongs to a network.
	ErrHasNetwork = errors.New("this node already belongs to a network")
	// ErrRunning means that a running node has the directory open.
	ErrRunning = errors.New("a node is already running on this data directory; stop it, or use another --dir")
	// ErrAtWork means that another process has the directory open, but does not answer on the
	// node's socket.
	ErrAtWork = errors.New("another outrider command is using this data directory, or a node is starting or stopping; try again in a moment")
)

// A Home is a node's data directory, locked for this process. It contains:
//
//	state        the node's key, network and addresses (0600, replaced atomically)
//	lock         locked while a process has the directory open
//	outrider.sock, outrider.toml
//	admin/       an admin's keys, encrypted with a password
//	users/ID/    a user's keystore and key vault
//	db/ blobs/   the store
//	known        a copy of the users' certificates and names, encrypted as in the store
//	page-ca      the key of the web app's CA, encrypted with the node's key
//	damaged/     the quarantine: copies of corrupt files from before their repair
//
// Irreplaceable files are stored twice: see store/keep. With a storage lock most entries are in
// a subdirectory, which Dir, Path and Place account for.
type Home struct {
	dir   string
	open  *os.File // the directory itself
	place string   // a path that leads to the open directory even after it is renamed; see Place
	lock  *os.File
	key   identity.PrivateKey
	shelf *keep.Shelf // the quarantine

	encrypted bool // there is a storage lock: dir and place are a subdirectory of open

	// Accounts manages the files of the users hosted on this node.
	Accounts *Accounts

	// ops is held for the whole of an operator's action (see Act), which may spend seconds on
	// password hashing on a small machine. It is taken before mu.
	ops   sync.Mutex
	mu    sync.Mutex // guards the state and its file; never held while a key is derived
	state state

	operator identity.UserID // see InvitedOperator; mu guards it

	// pendingNames holds the names of users added since the directory was opened, until the
	// roster (the network's list of members) knows them; see FreeName. The mutex ops guards it.
	pendingNames map[identity.UserID]string
}

// Init creates a new node in dir, which may exist but must not hold a node.
func Init(dir string) (*Home, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("home: init %s: %v", dir, err)
	}
	h, err := lockHome(dir)
	if err != nil {
		return nil, err
	}
	if err := h.create(); err != nil {
		h.Close()
		return nil, fmt.Errorf("home: init %s: %w", dir, err)
	}
	return h, nil
}

// create generates the node's key and writes the state file. It fails if a state file exists or
// cannot be examined, since that may hold the only copy of a key.
func (h *Home) create() (err error) {
	switch err := Find(h.dir); {
	case err == nil:
		return ErrInitialised
	case !errors.Is(err, ErrNotInitialised):
		return err
	}
	if h.key, err = identity.NewPrivateKey(); err != nil {
		return err
	}
	h.state = state{Version: stateVersion, NodeSeed: h.key.Seed()}
	return h.save()
}

// Find returns nil if dir holds a node, without opening it. Otherwise it returns
// ErrNotInitialised, or ErrStateLost if dir has data that a new node would make unusable.
func Find(dir string) error {
	if storagekey.Locked(dir) {
		return nil
	}
	dir = layout.Data(dir)
	path := filepath.Join(dir, "state")
	_, err := os.Stat(path)
	if !errors.Is(err, fs.ErrNotExist) || keep.Exists(path) {
		return ignoreGone(err)
	}
	for _, part := range []string{"db", "users", "admin"} {
		if _, err := os.Lstat(filepath.Join(dir, part)); !errors.Is(err, fs.ErrNotExist) {
			return ErrStateLost
		}
	}
	return ErrNotInitialised
}

// Open opens and locks the node in dir. It fails with ErrRunning or ErrAtWork if another
// process holds the lock.
func Open(dir string) (*Home, error) {
	if err := Find(dir); errors.Is(err, ErrNotInitialised) || errors.Is(err, ErrStateLost) {
		return nil, fmt.Errorf("home: open %s: %w", dir, err)
	}
	h, err := lockHome(dir)
	if err != nil {
		return nil, err
	}
	if err := h.load(); err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// lockHome locks dir and returns a Home whose state is not loaded yet.
func lockHome(dir string) (*Home, error) {
	dir = layout.Root(dir)
	if storagekey.Locked(dir) {
		return nil, fmt.Errorf("home: open %s: %w", dir, storagekey.ErrLocked)
	}
	f, err := keep.CreateLocked(filepath.Join(dir, "lock"), 0o640, keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		if err = ErrAtWork; socketAnswers(dir) {
			err = ErrRunning
		}
		return nil, fmt.Errorf("home: open %s: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("home: open %s: %v", dir, err)
	}
	h := &Home{dir: dir, lock: f}
	if h.open, h.place, err = pinDir(dir); err != nil {
		f.Close()
		return nil, fmt.Errorf("home: open %s: %v", dir, err)
	}
	if layout.HasLock(dir) {
		h.encrypted = true
		h.dir = filepath.Join(dir, layout.Encrypted)
		h.place = filepath.Join(h.place, layout.Encrypted)
	}
	h.shelf = shelfOf(h.place)
	h.Accounts = newAccounts(h.Place("users"), h.shelf, h)
	h.Accounts.folders.updateClients = func(dir string, kek [32]byte) error {
		return errors.Join(clientKeyDir(h.Place("atak", "clients")).distributeKey(dir, kek), clientKeyDir(h.Place("tokens")).distributeKey(dir, kek))
	}
	return h, nil
}

// Socket is the name of the API's Unix socket in the data directory.
const Socket = "outrider.sock"

// shelfOf returns the quarantine of a data directory.
func shelfOf(dir string) *keep.Shelf { return keep.NewShelf(dir, filepath.Join(dir, "damaged")) }

func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// socketAnswers reports whether a node accepts connections on the socket in dir. It dials
// through /proc/self/fd, because the real path may be too long for a socket address (unix(7)).
func socketAnswers(dir string) bool {
	d, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer d.Close()
	c, err := net.DialTimeout("unix", fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), Socket), time.Second)
	return err == nil && c.Close() == nil
}

// Close releases the data directory and its lock.
func (h *Home) Close() error { return errors.Join(h.open.Close(), h.lock.Close()) }

// Dir returns the path of the data directory.
func (h *Home) Dir() string { return h.dir }

// Key returns the node's own key.
func (h *Home) Key() identity.PrivateKey { return h.key }

// ID returns the node's identifier.
func (h *Home) ID() identity.NodeID { return h.key.Public().NodeID() }

// Shelf returns the quarantine, which keeps copies of corrupt files.
func (h *Home) Shelf() *keep.Shelf { return h.shelf }

// Act starts an operator's action, waiting for any other to finish, and returns the function
// that ends it. The state can still be read and changed meanwhile.
func (h *Home) Act() (done func()) {
	h.ops.Lock()
	return h.ops.Unlock
}

// Path returns the path of an entry in the data directory, for users and other programs. To
// access the entry from this process, use Place.
func (h *Home) Path(elem ...string) string {
	return h.join(h.dir, elem)
}

func (h *Home) load() error {
	raw, _, err := keep.Read(h.Place("state"), checkState, h.shelf)
	if errors.Is(err, keep.ErrDamaged) {
		return fmt.Errorf("home: read state: %v; restore %s from a backup, or remove the data directory and join again", err, h.Path("state"))
	}
	if err != nil {
		return fmt.Errorf("home: read state: %v", err)
	}
	if v := laterVersion(raw); v != 0 {
		return fmt.Errorf("home: read state: written by a later version (%d); install that version again", v)
	}
	if err := identity.Unmarshal(raw, &h.state); err != nil {
		return fmt.Errorf("home: read state: %v", err)
	}
	h.key = identity.PrivateKeyFromSeed(h.state.NodeSeed)
	h.loadOperator()
	return nil
}

// changeLocked calls the function mutate, and then saves the state. If either step fails it
// restores the previous state, so that memory never differs from the file, for example on a
// full disk. The caller holds mu.
func (h *Home) changeLocked(mutate func() error) error {
	before := h.state.clone()
	err := mutate()
	if err == nil {
		err = h.save()
	}
	if err != nil {
		h.state = before
	}
	return err
}

// change is changeLocked for a caller that does not hold mu.
func (h *Home) change(f func() error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.changeLocked(f)
}

// save replaces the state file atomically and durably. It refuses a state that is too large to
// be decoded again. That can happen on a node that has never run, where thousands of objects
// may be waiting for publication.
func (h *Home) save() error {
	raw, err := identity.Marshal(h.state)
	if err != nil {
		return fmt.Errorf("home: write state: %v", err)
	}
	if err := identity.Unmarshal(raw, new(state)); err != nil {
		return fmt.Errorf("home: write state: %v; if much waits to be told to the network, run `outrider up` first", err)
	}
	return writeRedundant(h.Place("state"), raw)
}

// writeRedundant replaces an irreplaceable file and its redundant copy (see keep.Read).
func writeRedundant(path string, data []byte) error { return writeError(path, keep.Write(path, data)) }

func writeError(path string, err error) error {
	if err != nil {
		return fmt.Errorf("home: write %s: %w", filepath.Base(path), err)
	}
	return nil
}

// Keep replaces an irreplaceable file and its redundant copy (see store/keep). name is relative
// to the data directory.
func (h *Home) Keep(name string, data []byte) error { return writeRedundant(h.Place(name), data) }

// IsAdmin reports whether this node holds an admin key.
func (h *Home) IsAdmin() bool { return keep.Exists(h.Place("admin", "keys")) }
