package packetradio

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"outrider/node/api/wire"
	"outrider/store/keep"
)

// Dir is the directory of the radios in a node's data directory.
const Dir = "radios"

const (
	listFile      = "list"
	confirmedFile = "files"
	metFile       = "met"
	linkExt       = ".link"
)

// dutyFile is named after the device, so that another name for the radio gives no fresh budget.
func dutyFile(device string) string {
	sum := sha256.Sum256([]byte(device))
	return hex.EncodeToString(sum[:8]) + ".duty"
}

// storage keeps JSON files, each with a copy.
type storage struct {
	dir   string
	shelf *keep.Shelf
	log   *slog.Logger
}

// load returns the zero value if the file is missing or beyond repair.
func load[T any](s storage, name string) (v T) {
	raw, _, err := keep.Read(filepath.Join(s.dir, name), func(b []byte) error { return json.Unmarshal(b, new(T)) }, s.shelf)
	if err == nil {
		err = json.Unmarshal(raw, &v)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Error("a file of the radios is unreadable; check `outrider radio list`", "err", err)
	}
	return v
}

func (s storage) save(name string, v any) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err = os.Mkdir(s.dir, 0o700); err == nil {
		err = keep.SyncDir(filepath.Dir(s.dir))
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return keep.Write(filepath.Join(s.dir, name), raw)
}

// cache saves what only spares airtime.
func (s storage) cache(name string, v any) {
	if err := s.save(name, v); err != nil {
		s.log.Warn("radio neighbours not stored", "err", err)
	}
}

// Names lists the radios that are configured in a directory, whether or not their node runs.
func Names(dir string) (names []string) {
	var list []wire.RadioSettings
	if raw, _, err := keep.Look(filepath.Join(dir, listFile), nil); err == nil && json.Unmarshal(raw, &list) == nil {
		for _, r := range list {
			names = append(names, r.Name)
		}
	}
	return names
}
