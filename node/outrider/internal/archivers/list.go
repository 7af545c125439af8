// Package archivers keeps the list of a node's archivers, supervises those that should run, and
// protects their passwords with a TPM. Start with [Load] and [Serve].
package archivers

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"outrider/mesh/lazyregexp"
	"outrider/store/keep"
)

const maxArchivers = 16

// An Archiver writes the copies of one archive user to one directory.
type Archiver struct {
	Name     string `json:"name"`
	User     string `json:"user"` // ID
	UserName string `json:"user_name"`
	Dir      string `json:"dir"`
	KeepDays uint   `json:"keep_days,omitempty"`
	Paused   bool   `json:"paused,omitempty"`
	Starts   uint   `json:"starts,omitempty"` // raised to restart it

	PasswordFile string `json:"password_file,omitempty"`
	TPM          string `json:"tpm,omitempty"`
	Credential   string `json:"credential,omitempty"` // the password, encrypted by the TPM
}

// A Conflict says why a list is refused.
type Conflict string

func (c Conflict) Error() string { return string(c) }

// A name is never a number, which stands for a position in the list.
var validName = lazyregexp.New(`^\pL[\pL\pN._-]{0,63}$`)

func check(list []Archiver) error {
	if len(list) > maxArchivers {
		return Conflict(fmt.Sprintf("a node has at most %d archivers", maxArchivers))
	}
	for i, a := range list {
		if !validName().MatchString(a.Name) {
			return Conflict("an archiver's name begins with a letter and has up to 64 letters, digits, dots or dashes")
		}
		for _, b := range list[:i] {
			if a.Name == b.Name || a.User == b.User || a.Dir == b.Dir { // two on one user would each get half of the copies
				return Conflict("the archiver " + b.Name + " already has that name, user or directory")
			}
		}
	}
	return nil
}

func parse(raw []byte) (list []Archiver, err error) {
	if err := json.Unmarshal(raw, &list); err != nil {
		return nil, err
	}
	return list, check(list)
}

func listFile(dataDir string) string { return filepath.Join(dataDir, "archivers", "list") }

// Load reads the list of the node in dataDir.
func Load(dataDir string) ([]Archiver, error) {
	raw, _, err := keep.Look(listFile(dataDir), func(raw []byte) error { _, err := parse(raw); return err })
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the list of archivers: %w", err)
	}
	return parse(raw)
}

// Edit changes the list under a lock.
func Edit(dataDir string, change func([]Archiver) ([]Archiver, error)) error {
	dir := filepath.Dir(listFile(dataDir))
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	lock, err := keep.OpenLocked(dir, keep.Wait)
	if err != nil {
		return err
	}
	defer lock.Close()
	list, err := Load(dataDir)
	if err != nil {
		return err
	}
	if list, err = change(list); err != nil {
		return err
	}
	raw, err := json.Marshal(list)
	if err := errors.Join(err, check(list)); err != nil {
		return err
	}
	return keep.Write(listFile(dataDir), raw)
}
