package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/board"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/admin/capture"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/space"
	"outrider/node/internal/base/storagekey"
	"outrider/node/internal/identity/invitation"
	"outrider/node/page"
	"outrider/offline/backup"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
	"outrider/store/keep"
)

// A plan says what a device is to become. The page sends it as JSON; a drive holds it as TOML.
type plan struct {
	Action         string `json:"action" toml:"action"` // create, join or restore
	Code           string `json:"code" toml:"code"`
	ATAK           bool   `json:"atak" toml:"atak"`
	Name           string `json:"name" toml:"name"`
	Password       string `json:"password" toml:"password"`
	Network        string `json:"network" toml:"network"`
	AdminPassword  string `json:"admin_password" toml:"admin_password"`
	Harden         bool   `json:"-" toml:"harden"`      // the page always does
	MayOperate     bool   `json:"-" toml:"may_operate"` // the founder may; always set by the page
	Room           string `json:"room" toml:"room"`     // title of a new network's room for everybody; empty for none
	Visits         bool   `json:"visits" toml:"visits"` // members of a new network can log in at any node
	Link           string `json:"link" toml:"link"`
	LinkPassword   string `json:"link_password" toml:"link_password"`
	Backup         string `json:"-" toml:"backup"` // a file beside the plan
	BackupPassword string `json:"backup_password" toml:"backup_password"`

	StoragePassphrase string `json:"storage_passphrase" toml:"storage_passphrase"` // empty for a node that starts by itself

	Now time.Time `json:"now" toml:"-"` // the phone's time, in a request to set the clock
}

// A Result describes the node that a device has become.
type Result struct {
	Node    string        `json:"node"`
	Network string        `json:"network"`
	User    string        `json:"user_id,omitempty"`
	Words   string        `json:"words,omitempty"`  // the recovery phrase of a new network
	Damage  *board.Damage `json:"damage,omitempty"` // of a restored backup

	StorageWords string `json:"storage_words,omitempty"` // the recovery phrase of the storage lock
}

const maxPassword = 1024 // bytes; the login takes no more

var errLongPassword = fmt.Errorf("setup: a password has at most %d bytes", maxPassword)

// apply builds the node and commits it. The caller is inside fresh.
func (d Device) apply(ctx context.Context, p plan, archive io.Reader) (Result, error) {
	defer storagekey.Discard(d.path("work"))
	r, err := d.build(ctx, p, archive)
	if err != nil {
		return Result{}, api.FolderError(err)
	}
	return r, d.commit(os.Rename)
}

func (d Device) build(ctx context.Context, p plan, archive io.Reader) (r Result, err error) {
	if max(len(p.Password), len(p.AdminPassword), len(p.LinkPassword), len(p.BackupPassword), len(p.StoragePassphrase)) > maxPassword {
		return r, errLongPassword
	}
	storageWords, err := d.createWork(ctx, p.StoragePassphrase)
	switch {
	case err != nil:
	case p.Action == "create":
		r, err = d.fromBlank(ctx, p.create)
	case p.Action == "join":
		r, err = d.fromBlank(ctx, p.join)
	case p.Action == "restore" && archive != nil:
		r.Damage, err = d.restore(ctx, archive, p.BackupPassword)
	default:
		err = errors.New("setup: action must be create, join, or restore with a backup")
	}
	if err != nil {
		return r, err
	}
	r.StorageWords = storageWords
	r.Node, r.Network = home.NameOf(d.path("work"))
	if r.Network == "" {
		return r, errors.New("setup: the node in this backup belongs to no network")
	}
	file, c, err := settings(p.ATAK, d.Dir, d.path("work"))
	if err != nil {
		return r, err
	}
	name := d.path("work", config.FileName)
	return r, errors.Join(keep.Replace(name, file), os.Chmod(name, 0o640), d.finishEncrypted(c))
}

// createWork makes setup/work, encrypted if the file system can do that. With a passphrase it
// returns the lock's recovery phrase.
func (d Device) createWork(ctx context.Context, passphrase string) (words string, err error) {
	holder, err := storagekey.Typed(passphrase, "")
	if err != nil {
		return "", refusal(http.StatusBadRequest, "storage_passphrase", err.Error())
	}
	switch {
	case d.canLock():
		return storagekey.Create(ctx, d.path("work"), holder)
	case passphrase != "":
		return "", errors.New("setup: this node cannot be encrypted now; set it up without a storage passphrase, and see `outrider help capture`")
	}
	return "", os.Mkdir(d.path("work"), 0o700)
}

// finishEncrypted adds what an encrypted node needs before it moves up as a whole.
func (d Device) finishEncrypted(c config.Config) error {
	work := d.path("work")
	if !layout.HasLock(work) {
		return nil
	}
	if storagekey.Method(work) != storagekey.None {
		h, err := node.OpenHome(work)
		if err != nil {
			return err
		}
		if err := errors.Join(capture.SavePageOf(h, c), h.Close()); err != nil {
			return err
		}
	}
	data := layout.Data(work)
	return errors.Join(home.SaveWiFi(data, home.LoadWiFi(d.Dir)), os.RemoveAll(filepath.Join(data, placeFile)), keep.SyncDir(data))
}

// fromBlank runs f on a copy of the blank node, so that phones keep trusting the same CA.
func (d Device) fromBlank(ctx context.Context, f func(context.Context, *home.Home) (Result, error)) (Result, error) {
	for _, name := range []string{stateFile, page.FileName} {
		raw, err := os.ReadFile(layout.Path(d.path("blank"), name))
		if err == nil {
			err = keep.Write(layout.Path(d.path("work"), name), raw)
		}
		if err != nil {
			return Result{}, err
		}
	}
	h, err := node.OpenHome(d.path("work"))
	if err != nil {
		return Result{}, err
	}
	defer h.Close()
	return f(ctx, h)
}

// checkFounder checks the name and password of a new network's first user.
func (p plan) checkFounder() error {
	if len(p.Password) > maxPassword {
		return errLongPassword
	}
	name := typed.Name(p.Name)
	if err := home.CheckName(name); err != nil {
		return err
	}
	return deeplink.CheckPassword([]byte(p.Password), name)
}

func (p plan) create(ctx context.Context, h *home.Home) (r Result, err error) {
	keys := admin.Of(h)
	secret := []byte(p.AdminPassword)
	name := typed.Name(p.Name)
	if err := p.checkFounder(); err != nil {
		return r, err
	}
	if _, err := keys.CreateNetwork(ctx, typed.Name(p.Network), identity.PresetStandard, secret); err != nil {
		return r, err
	}
	user, err := keys.HostUser(ctx, admin.UserRequest{Name: name, AdminPassword: secret}, []byte(p.Password))
	if err != nil {
		return r, err
	}
	if err := p.signFirstPolicies(ctx, h, user); err != nil {
		return r, err
	}
	words, err := keys.Sheet(ctx, secret)
	return Result{User: user.String(), Words: words}, err
}

func (p plan) join(ctx context.Context, h *home.Home) (Result, error) {
	clock := clocks.Set{Clock: h.Clock(time.Now)}
	_, link, err := invitation.Request{Link: p.Link, LinkPassword: p.LinkPassword, Name: p.Name, Password: p.Password}.Open(ctx, clock)
	if err != nil {
		return Result{}, err
	}
	user, _, err := h.Join(ctx, home.JoinRequest{Link: link, LinkPassword: []byte(p.LinkPassword), Password: []byte(p.Password)}, clock)
	return Result{User: user.String()}, err
}

func (d Device) restore(ctx context.Context, archive io.Reader, password string) (*board.Damage, error) {
	_, c, err := settings(false, d.Dir)
	if err != nil {
		return nil, err
	}
	res, err := board.Restore(ctx, board.Restoring{
		Dir: d.path("work"), File: archive, Password: deeplink.CanonicalPassword([]byte(password)), Now: time.Now(),
		Salvage: true, Room: space.On(d.Dir, c.FreeFloor()).Ask,
	})
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return nil, refusal(http.StatusInsufficientStorage, "backup_space", "the backup does not fit on this node's disk")
	case errors.Is(err, backup.ErrPassword):
		return nil, refusal(http.StatusUnprocessableEntity, "backup_password", "the backup's password is wrong")
	case errors.Is(err, backup.ErrNoBackup), errors.Is(err, backup.ErrCut), errors.Is(err, backup.ErrDamaged):
		return nil, refusal(http.StatusUnprocessableEntity, "backup_damaged", "this file is not a complete backup: copy it again, or use an earlier one")
	}
	return res.Damage, err
}

func refusal(status int, code, message string) *wire.Error {
	return &wire.Error{Status: status, Code: code, Message: message}
}
