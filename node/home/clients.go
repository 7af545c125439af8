package home

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"outrider/mesh/identity"
)

// clients is a folder with the keys that TAK certificates or API tokens open.
type clients string

// serialLength tells a client's file from what lies beside it.
const serialLength = 32

// tell gives the TAK clients of the user in folder dir the new key of the vault.
// One that has not come since they can be told must be enrolled again, and is told
// so when it comes.
func (c clients) tell(dir string, kek [32]byte) error {
	user, err := identity.ParseUserID(filepath.Base(dir))
	if err != nil {
		return nil // keys that were set aside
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
