// Package layout says where the entries of a data directory lie. Without a storage lock they are
// all in the directory that the operator names, the root. With one, they are in its subdirectory
// [Encrypted], except for the few that [Outside] lists.
//
// Code is given the result of [Data] as its data directory, so whatever it writes is encrypted.
// Only code that uses an outside entry needs [Path].
package layout

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The entries that a storage lock adds.
const (
	Encrypted  = "encrypted"   // in the root: the node's data
	Encrypting = "encrypting"  // in the root: Encrypted while it is being filled
	Unlock     = "unlock"      // in the root: the key slots and the locked page's certificates
	KeyCopy    = "storage-key" // in Encrypted: the key, with which an unlocked node changes its slots
)

// Outside reports whether an entry, or a redundant or temporary copy of it, stays unencrypted.
func Outside(name string) bool {
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".new"), ".copy")
	return slices.Contains([]string{"outrider.toml", "silence", "lock", "outrider.sock", Unlock}, name)
}

func hasLock(root string) bool {
	for _, name := range []string{Encrypted, Unlock} {
		if info, err := os.Lstat(filepath.Join(root, name)); err != nil || !info.IsDir() {
			return false
		}
	}
	return true
}

// HasLock reports whether dir is the root or the data of a node with the layout of a storage lock.
// A directory that is encrypted but opens by itself has that layout too.
func HasLock(dir string) bool { return hasLock(Root(dir)) }

// Data returns the directory that holds the node's data, given that directory or the root.
func Data(dir string) string {
	if hasLock(dir) {
		return filepath.Join(dir, Encrypted)
	}
	return dir
}

// Root returns the root, given the root or the result of Data.
func Root(dir string) string {
	if parent := filepath.Dir(dir); filepath.Base(dir) == Encrypted && hasLock(parent) {
		return parent
	}
	return dir
}

// Path returns the path of an entry, given the root or the result of Data.
func Path(dir, name string) string {
	if Outside(name) {
		return filepath.Join(Root(dir), name)
	}
	return filepath.Join(Data(dir), name)
}
