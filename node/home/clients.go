package home

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"outrider/mesh/identity"
)

// A clientKeyDir is a directory with one file for each TAK certificate or API token. Each file
// starts with a user's ID, and holds that user's keys encrypted for the client.
type clientKeyDir string

// serialLength is the length of a client file's name. It tells a client file from its companion
// files, whose names add an extension.
const serialLength = 32

// distributeKey gives the new vault key kek to each client of the user whose directory is dir.
// The vault holds the secrets that decrypt the user's messages, and its key changes with the
// password. A client that has no public key on record (ErrStranger) is skipped. That client
// must be enrolled again, and is told so when it connects.
func (c clientKeyDir) distributeKey(dir string, kek [32]byte) error {
	user, err := identity.ParseUserID(filepath.Base(dir))
	if err != nil {
		return nil // dir is not named after a user: it holds replaced keys, which have no clients
	}
	list, err := os.ReadDir(string(c))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, d := range list {
		path := filepath.Join(string(c), d.Name())
		raw, rerr := os.ReadFile(path)
		if rerr != nil || len(d.Name()) != serialLength || !bytes.HasPrefix(raw, user[:]) {
			continue
		}
		if terr := Tell(path, kek); !errors.Is(terr, ErrStranger) {
			err = errors.Join(err, terr)
		}
	}
	return err
}
