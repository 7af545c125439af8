package nodecmd

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"outrider/node/home"
	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/lockedpage"
	"outrider/node/outrider/internal/provision"
	"outrider/store/keep"
)

// statusLocked is what systemd is told while the node waits for its storage key.
const statusLocked = "locked"

// awaitUnlock returns when the node's data can be read or ctx has ended. Meanwhile it serves the
// locked start page, and calls ready. Without a storage lock it returns at once.
func awaitUnlock(ctx context.Context, a *cli.App, dir, settingsFile string, log *slog.Logger, ready func(status string)) error {
	root := layout.Root(dir)
	if _, err := os.Lstat(filepath.Join(root, layout.Unlock)); err != nil {
		return nil
	}
	if err := datadir.AsOwnerWithDevice(root, storagekey.TPMOf(root)); err != nil {
		return err
	}
	lock, err := keep.CreateLocked(layout.Path(root, "lock"), 0o640, keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		return home.ErrRunning
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := storagekey.Finish(root); err != nil {
		log.Error("cannot remove what an interrupted `outrider storage lock` has left; check the disk", "err", err)
	}
	if !storagekey.Locked(root) {
		return nil
	}
	defer datadir.KeepFromSwap(log)()
	switch err := storagekey.UnlockDevice(root); {
	case err == nil:
		return nil
	case storagekey.Method(root) != storagekey.Passphrase:
		log.Warn("the storage key is not available", "err", err)
	}
	c, _, err := datadir.LoadSettingsFile(a, settingsFile)
	if err != nil {
		return err
	}
	return lockedpage.Serve(ctx, lockedpage.Options{
		Root: root, Settings: c, Helper: hosthelper.Socket(a.Env(hosthelper.SocketVariable)), Log: log,
		Ready: func(urls []string) {
			ready(statusLocked)
			if a.JSON {
				_ = a.Emit(map[string]any{"locked": urls}) // a lost line is kept in a.WriteErr
				return
			}
			a.Printf("node is locked; unlock it at %s or with: %s\n", strings.Join(urls, " "), a.InDir("outrider storage unlock"))
		},
		Erase: func(keysGone func()) {
			lock.Close()
			provision.EraseUnderDuress(ctx, root, c, keysGone)
		},
	})
}
