package provision

import (
	"context"
	"path/filepath"

	"outrider/atak/feed"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/layout"
)

// SecretFiles returns the paths of the credentials that the settings name: for the core, for
// proxies and for TAK servers. These files may be outside the data directory.
func SecretFiles(dir string, c config.Config) (out []string) {
	names := []string{c.Core.SeedFile, c.Core.KeyFile}
	for _, w := range c.Core.Ways() {
		names = append(names, w.LoginFile)
	}
	for _, line := range c.ATAK.Feeds {
		if f, err := feed.Parse(line); err == nil {
			names = append(names, f.Cert, f.PasswordFile)
		}
	}
	for _, name := range names {
		if name == "" {
			continue
		}
		if !filepath.IsAbs(name) && layout.HasLock(dir) { // a copy beside the encrypted directory
			out = append(out, filepath.Join(layout.Root(dir), name))
		}
		if !filepath.IsAbs(name) {
			name = filepath.Join(layout.Data(dir), name)
		}
		out = append(out, name)
	}
	return out
}

// EraseSilently erases the node in dir and reports nothing, as the duress passphrase needs. It
// calls keysGone before it removes the encrypted data.
func EraseSilently(ctx context.Context, dir string, c config.Config, keysGone func()) {
	_, _ = home.Destroy(ctx, home.Order{Dir: dir, Files: SecretFiles(dir, c), Told: func(home.Destruction) { keysGone() }})
}
