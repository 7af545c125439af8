// Package setup turns an empty data directory into a node, from a web page or a USB drive.
// Start with [Device].
//
// All work happens in the subdirectory setup, so the commands init, join and restore
// still find the data directory empty:
//
//	setup/code     the device code
//	setup/machine  the machine ID at the first start
//	setup/blank/   the node's key and CA, without a network
//	setup/work/    a node being built; discarded after an error or a power cut
//	setup/ready/   the finished node, while its files move up
//
// The last three are encrypted where the file system can do that, each with a key of its own, so no
// secret reaches the disk in plain.
//
// Renaming work to ready is the commit. After a power cut the device is therefore either
// still fresh, with the same code and CA, or set up completely.
package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"outrider/node"
	"outrider/node/board"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
	"outrider/node/page"
	"outrider/store/keep"
)

// ErrDone means that the data directory holds a node, or what is left of one.
var ErrDone = errors.New("this node is set up already")

// A Device is a data directory that may be waiting for setup. Several processes may use it at once.
type Device struct{ Dir string }

func (d Device) path(names ...string) string {
	return filepath.Join(append([]string{d.Dir, "setup"}, names...)...)
}

// fresh runs f, excluding other setups, if the device still waits for one. It first
// completes a commit that was interrupted, and then returns errResumed.
func (d Device) fresh(f func() error) error {
	if err := os.MkdirAll(d.Dir, 0o750); err != nil {
		return err
	}
	lock, err := keep.OpenLocked(d.Dir, keep.Wait)
	if err != nil {
		return err
	}
	defer lock.Close()
	if _, err := os.Stat(d.path("ready", stateFile)); err == nil {
		if err := d.install(os.Rename); err != nil {
			return err
		}
		return errResumed
	}
	if err := d.vacant(); errors.Is(err, ErrDone) {
		return errors.Join(err, d.discard())
	} else if err != nil {
		return err
	}
	if err := d.prepare(); err != nil {
		return err
	}
	return f()
}

var errResumed = fmt.Errorf("an interrupted setup was completed: %w", ErrDone)

func (d Device) vacant() error {
	switch err := home.Find(d.Dir); {
	case errors.Is(err, home.ErrNotInitialised):
		return nil
	case err == nil, errors.Is(err, home.ErrStateLost):
		return ErrDone
	default:
		return err
	}
}

// prepare makes the device's keys and code. It makes new ones if they are damaged, or were
// copied from another machine: the clones of an image must not share them.
func (d Device) prepare() error {
	machine, _ := os.ReadFile("/etc/machine-id") // not every system has one
	if d.intact(machine) {
		return storagekey.Discard(d.path("work"))
	}
	if err := errors.Join(d.discard(), os.Mkdir(d.path(), 0o700), keep.SyncDir(d.Dir)); err != nil {
		return err
	}
	if _, err := storagekey.Create(context.Background(), d.path("blank"), storagekey.Holder{}); err != nil && !errors.Is(err, storagekey.ErrUnsupported) {
		return err
	}
	h, err := node.Init(d.path("blank"))
	if err != nil {
		return err
	}
	_, err = board.Restored(layout.Data(d.path("blank")), time.Now()) // records the hardware
	if err = errors.Join(err, h.Close(), keep.Replace(d.path("machine"), machine)); err != nil {
		return err
	}
	return keep.Replace(d.path("code"), []byte(newCode()))
}

// discard removes the subdirectory setup, and destroys the storage keys in it.
func (d Device) discard() error {
	return errors.Join(storagekey.Discard(d.path("blank")), storagekey.Discard(d.path("work")), os.RemoveAll(d.path()))
}

// canLock reports whether the node will be encrypted, and so can be given a storage passphrase. It is not if
// somebody has put maps or credentials into the data directory, where an encrypted node would not find them.
func (d Device) canLock() bool {
	entries, _ := os.ReadDir(d.Dir) // setup fails in an unreadable directory anyway
	prepared := slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return !layout.Outside(e.Name()) && !slices.Contains([]string{"setup", "wifi", "wifi.new", "lost+found"}, e.Name())
	})
	return !prepared && storagekey.Encrypted(d.path("blank"))
}

func (d Device) intact(machine []byte) bool {
	was, errMachine := os.ReadFile(d.path("machine"))
	_, errCode := d.code()
	h, err := node.OpenHome(d.path("blank"))
	if err != nil {
		return false
	}
	copied, err := board.Restored(layout.Data(d.path("blank")), time.Now())
	return errors.Join(err, errMachine, errCode, h.Close()) == nil && copied.IsZero() && bytes.Equal(was, machine)
}

// page returns the web app's addresses and certificates, as the node will have them.
func (d Device) page(ctx context.Context, log *slog.Logger, loopback bool) (*page.Page, config.Config, error) {
	_, c, err := settings(false, d.Dir)
	if err != nil {
		return nil, c, err
	}
	var listen []string
	for _, l := range c.Page.Listeners() {
		if l.TLS || loopback {
			listen = append(listen, l.Addr.String())
		}
	}
	c.Page.Listen = listen
	h, err := node.OpenHome(d.path("blank"))
	if err != nil {
		return nil, c, err
	}
	p := page.New(page.Deps{Folder: h.Dir(), Shelf: h.Shelf(), Key: h.Key(), Network: h.PageSecret, Settings: c, Now: time.Now, Log: log})
	_, err = p.Page(ctx) // records the CA's addresses while the caller is inside fresh
	return p, c, errors.Join(err, h.Close())
}

// settings returns the first settings file in dirs, or the defaults, opened up for phones.
func settings(atak bool, dirs ...string) (file []byte, c config.Config, err error) {
	for _, dir := range dirs {
		if file, err = os.ReadFile(filepath.Join(dir, config.FileName)); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		file, err = []byte(config.Sample()), nil
	}
	if err == nil {
		c, err = config.Parse(file)
	}
	set := func(key string, items ...string) {
		if err == nil {
			file, err = config.Set(file, key, items)
		}
	}
	if !slices.ContainsFunc(c.Page.Listeners(), func(l config.PageListener) bool { return l.TLS }) {
		set("page.listen", append(c.Page.Listen, "0.0.0.0")...)
	}
	set("page.ca", "true")
	if atak {
		set("atak.enabled", "true")
	}
	if err == nil {
		c, err = config.Parse(file)
	}
	return file, c, err
}

const (
	stateFile = "state" // makes a directory a node's
	// placeFile describes the process lock, which stays behind. With it, the node would take itself for a copy.
	placeFile = "place"
)

// commit makes the node in setup/work the device's.
func (d Device) commit(rename func(from, to string) error) error {
	lock, err := keep.CreateLocked(filepath.Join(d.Dir, "lock"), 0o640, keep.Try) // against a command in a shell
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := d.vacant(); err != nil {
		return err
	}
	if err := rename(d.path("work"), d.path("ready")); err != nil {
		return err
	}
	return d.install(rename)
}

// install moves the committed node up, the state file last. It can be repeated.
func (d Device) install(rename func(from, to string) error) error {
	entries, err := os.ReadDir(d.path("ready"))
	if err = errors.Join(err, keep.SyncDir(d.path())); err != nil {
		return err
	}
	for _, e := range entries {
		if name := e.Name(); name != stateFile && name != "lock" && name != placeFile {
			if err := rename(d.path("ready", name), filepath.Join(d.Dir, name)); err != nil {
				return err
			}
		}
	}
	if layout.HasLock(d.Dir) {
		_ = keep.Wipe(filepath.Join(d.Dir, "wifi")) // the node has its own copy, and NetworkManager another
	}
	if err := errors.Join(storagekey.Discard(d.path("blank")), os.RemoveAll(d.path("code")), keep.SyncDir(d.Dir)); err != nil {
		return err
	}
	if err := rename(d.path("ready", stateFile), filepath.Join(d.Dir, stateFile)); err != nil {
		return err
	}
	if err := keep.SyncDir(d.Dir); err != nil {
		return err
	}
	return os.RemoveAll(d.path())
}
