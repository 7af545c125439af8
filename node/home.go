package node

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"

	"outrider/node/admin"
	"outrider/node/cameras"
	"outrider/node/config"
	"outrider/node/control"
	"outrider/node/home"
	"outrider/node/internal/base/space"
	"outrider/node/page"
	"outrider/node/rules"
	"outrider/offline/policy"
	"outrider/store"
	"outrider/store/keep"
)

// A Home is a node's folder.
type Home = home.Home

// Init makes a new node in dir, which may exist but must hold no node.
func Init(dir string) (*Home, error) { return withPage(home.Init(dir)) }

// OpenHome opens the node in dir for this process alone. It fails with
// home.ErrRunning or home.ErrAtWork when another process has it.
func OpenHome(dir string) (*Home, error) { return withPage(home.Open(dir)) }

// withPage gives a node whose page no device knows yet the key of its certificates.
func withPage(h *Home, err error) (*Home, error) {
	if err != nil || h.Network() != nil {
		return h, err
	}
	if err := page.Found(h.Place(), h.Key()); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

// keptTwice are the files of the folder that its parts keep twice.
func keptTwice() home.Files {
	files := home.Files{"known": control.CheckCopy, page.FileName: page.Check, cameras.FileName: cameras.Check}
	maps.Copy(files, rules.Files())
	maps.Copy(files, admin.Files())
	return files
}

// A Glance is what a node's folder tells to somebody who does not open it.
type Glance struct {
	home.Glance
	Policies     []policy.Group // in force, but for what a revocation has ended
	PolicyDamage string         // why their file cannot be used; its copy may serve
}

// Look takes a glance at a folder.
func Look(dir string) Glance {
	g := Glance{Glance: home.Look(dir, keptTwice())}
	if !g.Absent && !g.Unread && !g.Later && g.Damage == "" {
		g.Policies, g.PolicyDamage = rules.Look(dir)
	}
	return g
}

// Repair looks through all files of a node that does not run and puts right what can
// be. It returns what it found.
func Repair(h *Home, c config.Config, log *slog.Logger) ([]home.Repair, error) {
	return h.Repair(keptTwice(), storeOptions(c, h.Shelf(), log))
}

// waiting lists what the folder has for the mesh.
func waiting(h *Home) func() []control.Object {
	return func() (out []control.Object) {
		for _, p := range h.Unpublished() {
			out = append(out, control.Object(p))
		}
		return out
	}
}

// keepSettings keeps a copy of the settings that a node runs with: if the disk
// changes the file, and nobody else did, config.Load takes them from there.
func keepSettings(h *Home) {
	path := h.Place(config.FileName)
	if _, err := config.Load(path); err != nil {
		return
	}
	if err := keep.Witness(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.Shelf().Note(path, "is kept once only: "+err.Error())
	}
}

// storeOptions are the settings in the store's words. A limit of 0 is meant:
// for the store it would be its default.
func storeOptions(c config.Config, shelf *keep.Shelf, log *slog.Logger) store.Options {
	return store.Options{
		MaxBytes: uint64(c.StoreLimit()), MaxBlobBytes: uint64(max(1, c.FilesLimit())), FreeFloor: uint64(max(1, c.FreeFloor())), Shelf: shelf, Log: log,
		BlobReserve: uint64(space.FileReserve(c.FreeFloor())),
	}
}
