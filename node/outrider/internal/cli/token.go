package cli

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"outrider/store/keep"
)

// TokenMax bounds a token file; the node's tokens have 43 characters.
const TokenMax = 512

// tokenPath is where the session with the node on dir is remembered: outside
// the node's folder, which other accounts may share.
func (a *App) tokenPath(dir string) (string, error) {
	base := a.Env("XDG_RUNTIME_DIR")
	if base == "" {
		cache := a.Env("XDG_CACHE_HOME")
		if cache == "" {
			home, err := os.UserHomeDir()
			if err != nil {
				return "", &Failure{Exit: ExitSetup, Code: "no_folder", Message: "cannot save the session: " + err.Error(), Hint: "set XDG_RUNTIME_DIR or HOME, or use OUTRIDER_TOKEN"}
			}
			cache = filepath.Join(home, ".cache")
		}
		base = cache
	}
	sum := sha256.Sum256([]byte(dir))
	return filepath.Join(base, "outrider", hex.EncodeToString(sum[:8])+".token"), nil
}

// loadToken returns the session's token, or nothing: the node will then say
// that a login is needed.
func (a *App) loadToken(dir string) string {
	if t := a.Env("OUTRIDER_TOKEN"); t != "" {
		return strings.TrimSpace(t)
	}
	path, err := a.tokenPath(dir)
	if err != nil {
		return ""
	}
	st, err := os.Lstat(path)
	if err != nil || !st.Mode().IsRegular() || st.Mode().Perm()&0o077 != 0 || st.Size() > TokenMax {
		return "" // not a file of our making
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// SaveToken replaces the token file: written beside it, then renamed.
func (a *App) SaveToken(dir, token string) error {
	path, err := a.tokenPath(dir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("cannot save the session: %w", err)
	}
	f, err := keep.CreateTemp(filepath.Dir(path), ".token-*") // 0600
	if err != nil {
		return fmt.Errorf("cannot save the session: %w", err)
	}
	defer f.Discard()
	if _, err = f.WriteString(token + "\n"); err == nil {
		err = f.Commit(path)
	}
	if err != nil {
		return fmt.Errorf("cannot save the session: %w", err)
	}
	return nil
}

func (a *App) DropToken(dir string) error {
	path, err := a.tokenPath(dir)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot delete the saved session: %w", err)
	}
	return nil
}
