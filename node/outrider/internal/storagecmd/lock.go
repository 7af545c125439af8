package storagecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/admin/capture"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
)

type lockFlags struct {
	passphraseFile, duressFile, usb, tpm string
	duress, otherFiles                   bool
}

func lockCmd(a *cli.App) *cobra.Command {
	var f lockFlags
	c := &cobra.Command{
		Use:   "lock",
		Short: "Give the storage a lock, or change what holds its key",
		Long: `Lock encrypts the data directory of a stopped node. It needs free space for a
second copy, and a file system with encryption, such as ext4 with the feature
"encrypt". Without --usb or --tpm it asks for a passphrase.

On an unlocked node, running or not, it replaces the passphrase, USB key or TPM,
the duress passphrase and the recovery phrase. A power cut loses nothing.`,
		Example:     "  outrider storage lock --duress\n  outrider storage lock --usb /media/usb\n  outrider storage lock --tpm /dev/tpmrm0",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitSetup, cli.ExitFault),
		RunE:        func(cmd *cobra.Command, _ []string) error { return provision.Explain(f.run(cmd.Context(), a)) },
	}
	cli.PasswordFlag(c, &f.passphraseFile, "passphrase-file", "the passphrase")
	c.Flags().BoolVar(&f.duress, "duress", false, "also ask for a passphrase that erases the node")
	cli.PasswordFlag(c, &f.duressFile, "duress-file", "the duress passphrase")
	c.Flags().StringVar(&f.usb, "usb", "", "keep the key on the USB drive that is mounted here")
	c.Flags().StringVar(&f.tpm, "tpm", "", "keep the key in this TPM 2.0")
	c.Flags().BoolVar(&f.otherFiles, "with-other-files", false, "also encrypt files in the data directory that are not the node's")
	return c
}

func (f lockFlags) holder(ctx context.Context, a *cli.App) (h storagekey.Holder, err error) {
	duress := f.duress || f.duressFile != ""
	switch {
	case f.usb != "" && f.tpm != "", f.usb+f.tpm != "" && (duress || f.passphraseFile != ""):
		return h, cli.UsageError("choose one of a passphrase, --usb and --tpm; a duress passphrase goes with a passphrase")
	case f.usb != "":
		h.Drive, err = filepath.Abs(f.usb)
		return h, err
	case f.tpm != "":
		h.TPM, err = filepath.Abs(f.tpm)
		return h, err
	}
	h.Passphrase, err = a.NewPassword(ctx, f.passphraseFile, "Storage passphrase")
	if err != nil || !duress {
		return h, err
	}
	h.Duress, err = a.NewPassword(ctx, f.duressFile, "Duress passphrase")
	if err == nil && storagekey.Confusable(h.Passphrase, h.Duress) {
		err = cli.UsageError("the duress passphrase must differ from the passphrase; nothing was changed")
	}
	return h, err
}

func (f lockFlags) run(ctx context.Context, a *cli.App) error {
	dir, err := nodeDir(a)
	if err != nil {
		return err
	}
	if err := mayLock(dir); err != nil {
		return err
	}
	if err := f.checkOtherFiles(a, dir); err != nil {
		return err
	}
	holder, err := f.holder(ctx, a)
	if err != nil {
		return err
	}
	if err := datadir.AsOwnerWithDevice(dir, holder.TPM); err != nil {
		return err
	}
	before := lockBefore{encrypted: layout.HasLock(dir), locked: storagekey.Method(dir) != storagekey.None}
	phrase, err := setLock(ctx, dir, holder)
	if phrase == "" {
		return err
	}
	if !before.locked && !home.Locked(dir) { // a running node does this within a minute
		err = errors.Join(err, savePage(a, dir))
	}
	showPhrase(a, status{Method: storagekey.Method(dir), Encrypted: true, Words: phrase, Duress: new(len(holder.Duress) > 0)}, before)
	if err != nil {
		return &cli.Failure{Exit: cli.ExitFault, Code: "not_all", Message: "the lock is set, but: " + err.Error()}
	}
	return a.WriteErr
}

// mayLock says what stands in the way before anybody is asked for a passphrase.
func mayLock(dir string) error {
	switch err := storagekey.Supported(dir); {
	case err != nil:
		return err
	case storagekey.Locked(dir):
		return storagekey.ErrLocked
	case layout.HasLock(dir):
		return nil
	case home.Locked(dir):
		return errRunning()
	}
	for _, name := range []string{config.FileName, "archivers/list"} {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // neither has to exist
		for line := range strings.Lines(string(text)) {
			if !strings.HasPrefix(strings.TrimSpace(line), "#") && strings.Contains(line, dir+"/") {
				return fmt.Errorf("%s names a path below %s, whose files the lock would move; make the path relative, or keep those files elsewhere", name, dir)
			}
		}
	}
	return nil
}

// checkOtherFiles refuses to take the operator's own files under the lock unasked.
func (f lockFlags) checkOtherFiles(a *cli.App, dir string) error {
	if f.otherFiles || layout.HasLock(dir) {
		return nil
	}
	c, _, err := datadir.LoadSettings(a, "")
	if err != nil {
		return err
	}
	others, err := home.Order{Dir: dir, Files: provision.SecretFiles(dir, c)}.Others()
	others = slices.DeleteFunc(others, func(name string) bool { return name == "lost+found" || layout.Outside(name) })
	if err != nil || len(others) == 0 {
		return err
	}
	return &cli.Failure{Exit: cli.ExitRefused, Code: "refused", Message: fmt.Sprintf(
		"the data directory holds files that are not the node's, such as %q, and erasing a locked node destroys them too; move them out, or give --with-other-files", others[0])}
}

// setLock holds the process lock if the node's files have to move.
func setLock(ctx context.Context, dir string, holder storagekey.Holder) (phrase string, err error) {
	if layout.HasLock(dir) {
		return storagekey.Set(ctx, dir, holder)
	}
	err = provision.WithHome(dir, func(*home.Home) (err error) {
		phrase, err = storagekey.Set(ctx, dir, holder)
		return err
	})
	return phrase, err
}

// savePage stores the certificates of a stopped node's locked start page.
func savePage(a *cli.App, dir string) error {
	c, _, err := datadir.LoadSettings(a, "")
	if err != nil {
		return err
	}
	return provision.WithHome(dir, func(h *home.Home) error { return capture.SavePageOf(h, c) })
}

// lockBefore describes a data directory as the command found it.
type lockBefore struct{ encrypted, locked bool }

func showPhrase(a *cli.App, s status, before lockBefore) {
	if a.JSON {
		_ = a.Emit(s) // a lost line is kept in a.WriteErr
		return
	}
	a.Printf("storage lock: %s; unlocked until the machine restarts\n\n", s.Method)
	a.Printf("This recovery phrase also unlocks the node. Write it down, and keep it elsewhere:\n%s\n", s.Words)
	if before.locked && !*s.Duress {
		a.Printf("\nThe node now has no duress passphrase; an earlier one no longer erases it.\n")
	}
	if before.encrypted && !before.locked {
		a.Printf("\nThe key has been on the disk before. Flash chips, or an earlier copy of the disk, may still hold it.\n")
	}
	if !before.encrypted {
		a.Printf("\nThe disk's free space may still hold earlier data, including the node's key.\nDiscard it now with: sudo fstrim --all\n")
	}
}
