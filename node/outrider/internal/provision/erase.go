package provision

import (
	"context"
	"errors"
	"path/filepath"

	"outrider/atak/feed"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/layout"
	"outrider/store/keep"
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

// EraseSilently erases the node in dir and reports nothing.
func EraseSilently(ctx context.Context, dir string, c config.Config) {
	_, _ = home.Destroy(ctx, home.Order{Dir: dir, Files: SecretFiles(dir, c), Told: func(home.Destruction) {}})
}

// EraseUnderDuress erases the locked node in dir, and leaves one that refuses every passphrase. It
// calls keysGone before it removes the encrypted data.
func EraseUnderDuress(ctx context.Context, dir string, c config.Config, keysGone func()) {
	_, _ = home.Destroy(ctx, home.Order{Dir: dir, Files: SecretFiles(dir, c), Disguise: true, Told: func(home.Destruction) {
		keysGone()
		_ = keepPageSettings(layout.Path(dir, config.FileName), c) // nobody may be told
	}})
}

// keepPageSettings overwrites a settings file with one that has only what the locked page shows.
func keepPageSettings(path string, c config.Config) (err error) {
	file := []byte(config.Sample())
	for _, key := range []string{"profile", "page.listen", "page.allowed_hosts", "page.mdns"} {
		items, _ := c.Items(key)
		if file, err = config.Set(file, key, items); err != nil {
			return errors.Join(err, keep.Erase(path, nil))
		}
	}
	return keep.Supersede(path, file, nil)
}
