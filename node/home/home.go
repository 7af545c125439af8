// Package home manages a node's data directory: the state file, the node's keys, its
// users' keystores and the process lock. It depends on neither the API nor the
// running node.
//
// Invariants:
//
//   - A new password gives the user's vault a new key. The earlier key is written under
//     the new one, then the keystore is replaced, then the vault changes its key: after
//     any crash the password that counts opens the vault. TAK clients get the new key
//     encrypted for them. Cost: a login that began before the change is repeated.
//   - New keys after a forgotten password are decided by the state file. The old
//     keystore and vault are set aside, still encrypted.
//   - A recovery sheet is the user key's seed in 24 words, so it works on any node of
//     the network.
//   - A setup code is never written here. It ends when it is spent, with its time,
//     or with the node.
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
	"outrider/store/keep"
)

// Errors of a node's folder. Each has a message that says what to type next.
var (
	// ErrNotInitialised means that the folder holds no node.
	ErrNotInitialised = errors.New("no node in this data directory; run `outrider init` first")
	// ErrStateLost means that the folder holds what only its state file opens.
	ErrStateLost = errors.New("this data directory holds keys or messages of a node, but its state file is missing; restore it from a backup, or use another --dir")
	// ErrInitialised means that the folder already holds a node.
	ErrInitialised = errors.New("this data directory already holds a node; `outrider up` starts it")
	// ErrNoNetwork means that the node belongs to no network yet.
	ErrNoNetwork = errors.New("this node belongs to no network yet; run `outrider network create NAME` or `outrider join`")
	// ErrHasNetwork means that the node already belongs to a network.
	ErrHasNetwork = errors.New("this node already belongs to a network")
	// ErrRunning means that a running node has the folder open.
	ErrRunning = errors.New("a node is already running on this data directory; stop it, or use another --dir")
	// ErrAtWork means that another process has the folder open, which answers
	// nobody.
	ErrAtWork = errors.New("another outrider command is using this data directory, or a node is starting or stopping; try again in a moment")
)

// A Home is a node's folder, opened by this process alone.
//
//	state        what the node is: keys, network, addresses (0600, replaced atomically)
//	lock         held while a process has the folder open
//	outrider.sock, outrider.toml
//	admin/       an administrator's keys, sealed under a password
//	users/ID/    a user's keystore and key vault
//	db/ blobs/   the store
//	known        what the network has said of people, as sealed as in the store
//	page-ca      the key of the page's certificates, sealed under the node's
//	damaged/     what damaged files held before they were put right
//
// Files that nothing can bring back lie there twice: see store/keep.
type Home struct {
	dir   string
	open  *os.File // the folder itself
	place string   // leads into open
	lock  *os.File
	key   identity.PrivateKey
	shelf *keep.Shelf

	// Accounts has the files of the users who live here.
	Accounts *Accounts

	// ops is held through an operator's whole action, which derives keys from
	// passwords for seconds on a small board. It is taken before mu.
	ops   sync.Mutex
	mu    sync.Mutex // guards the state and its file; never held while a key is derived
	state state

	// named is what users issued since the folder was opened are called, until
	// the roster has heard of them (FreeName). ops guards it.
	named map[identity.UserID]string
}

// Init makes a new node in dir, which may exist but must hold no node.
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

// create makes a node where there is none. A state file that cannot be looked
// at is left alone: it may be somebody's only key.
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

// Find says whether a folder holds a node, without opening it: if not, the
// error is ErrNotInitialised, or ErrStateLost where a new node would make
// worthless what is there.
func Find(dir string) error {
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

// Open opens the node in dir for this process alone. It fails with
// ErrRunning or ErrAtWork when another process has it.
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

func lockHome(dir string) (*Home, error) {
	f, err := keep.CreateLocked(filepath.Join(dir, "lock"), 0o640, keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		if err = ErrAtWork; answers(dir) {
			err = ErrRunning
		}
		return nil, fmt.Errorf("home: open %s: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("home: open %s: %v", dir, err)
	}
	h := &Home{dir: dir, lock: f}
	if h.open, h.place, err = hold(dir); err != nil {
		f.Close()
		return nil, fmt.Errorf("home: open %s: %v", dir, err)
	}
	h.shelf = shelfOf(h.place)
	h.Accounts = newAccounts(h.Place("users"), h.shelf, h)
	h.Accounts.folders.heirs = func(dir string, kek [32]byte) error {
		return errors.Join(clients(h.Place("atak", "clients")).tell(dir, kek), clients(h.Place("tokens")).tell(dir, kek))
	}
	return h, nil
}

// Socket is the name of the API's unix socket in the folder.
const Socket = "outrider.sock"

// shelfOf is where the damaged files of a folder are kept.
func shelfOf(dir string) *keep.Shelf { return keep.NewShelf(dir, filepath.Join(dir, "damaged")) }

func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// answers reports whether a node takes requests on a folder. Its path may be
// longer than an address can be (unix(7)), so it is reached through a short one.
func answers(dir string) bool {
	d, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer d.Close()
	c, err := net.DialTimeout("unix", fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), Socket), time.Second)
	return err == nil && c.Close() == nil
}

// Close gives the folder back.
func (h *Home) Close() error { return errors.Join(h.open.Close(), h.lock.Close()) }

// Dir returns the folder.
func (h *Home) Dir() string { return h.dir }

// Key returns the node's own key.
func (h *Home) Key() identity.PrivateKey { return h.key }

// ID returns the node's identifier.
func (h *Home) ID() identity.NodeID { return h.key.Public().NodeID() }

// Shelf keeps what damaged files of the folder held.
func (h *Home) Shelf() *keep.Shelf { return h.shelf }

// Act begins an operator's action, which nobody else's may cross, and returns what
// ends it. The state can be read and changed meanwhile.
func (h *Home) Act() (done func()) {
	h.ops.Lock()
	return h.ops.Unlock
}

// Path is the path of something in the folder, for people and other programs. This
// process uses Place.
func (h *Home) Path(elem ...string) string {
	return filepath.Join(append([]string{h.dir}, elem...)...)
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
	return nil
}

// attempt changes the state and saves it. When either fails the state is what
// it was: a full disk must not leave in memory what is not in the file. The
// caller holds mu.
func (h *Home) attempt(change func() error) error {
	before := h.state.clone()
	err := change()
	if err == nil {
		err = h.save()
	}
	if err != nil {
		h.state = before
	}
	return err
}

// change is attempt for a caller that does not hold mu.
func (h *Home) change(f func() error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.attempt(f)
}

// save replaces the state file: after it returns nil the new state survives a
// power cut, before that the old one does. What could not be read back, such
// as thousands of objects that wait for a node that never ran, is refused.
func (h *Home) save() error {
	raw, err := identity.Marshal(h.state)
	if err != nil {
		return fmt.Errorf("home: write state: %v", err)
	}
	if err := identity.Unmarshal(raw, new(state)); err != nil {
		return fmt.Errorf("home: write state: %v; if much waits to be told to the network, run `outrider up` first", err)
	}
	return replaceTwice(h.Place("state"), raw)
}

// replaceTwice replaces a file that nothing can bring back, which is kept twice
// (keep.Read).
func replaceTwice(path string, data []byte) error { return writeError(path, keep.Write(path, data)) }

func writeError(path string, err error) error {
	if err != nil {
		return fmt.Errorf("home: write %s: %w", filepath.Base(path), err)
	}
	return nil
}

// Keep replaces a file of the folder that nothing can bring back, and its copy
// (store/keep). Its name is a path in the folder.
func (h *Home) Keep(name string, data []byte) error { return replaceTwice(h.Place(name), data) }

// IsAdmin reports whether an admin key lies on this node.
func (h *Home) IsAdmin() bool { return keep.Exists(h.Place("admin", "keys")) }
