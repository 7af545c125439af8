package storagecmd

import (
	"context"
	"errors"
	"io/fs"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/internal/base/storagekey"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/lockedpage"
	"outrider/node/outrider/internal/provision"
)

type unlockFlags struct {
	passphraseFile, wordsFile, usb string
	words                          bool
}

func unlockCmd(a *cli.App) *cobra.Command {
	var f unlockFlags
	c := &cobra.Command{
		Use:   "unlock",
		Short: "Unlock the storage until the machine restarts",
		Long: `Unlock asks for the passphrase, or uses the node's TPM or USB key. A node that
waits at its locked start page then starts.`,
		Example:     "  outrider storage unlock\n  outrider storage unlock --words\n  outrider storage unlock --usb /media/usb",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := nodeDir(a)
			if err == nil && storagekey.Locked(dir) {
				err = f.unlock(cmd.Context(), a, dir)
			}
			if err != nil {
				return provision.Explain(err)
			}
			return showStatus(a, dir)
		},
	}
	cli.PasswordFlag(c, &f.passphraseFile, "passphrase-file", "the passphrase")
	c.Flags().BoolVar(&f.words, "words", false, "ask for the recovery phrase, or for an admin's words")
	c.Flags().StringVar(&f.wordsFile, "words-file", "", "read those words from this file; - is standard input")
	c.Flags().StringVar(&f.usb, "usb", "", "use the USB key that is mounted here")
	return c
}

// secret returns the zero value if the node's own TPM or USB key is to be used.
func (f unlockFlags) secret(ctx context.Context, a *cli.App, dir string) (s wire.StorageSecret, err error) {
	switch method := storagekey.Method(dir); {
	case f.words || f.wordsFile != "":
		s.Words, err = a.SheetWords(ctx, f.wordsFile)
	case f.usb != "":
		s.Words, err = storagekey.DriveWords(dir, f.usb)
		if errors.Is(err, fs.ErrNotExist) {
			err = &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: f.usb + " holds no key of this node"}
		}
	case f.passphraseFile != "" || method != storagekey.TPM && method != storagekey.USB:
		var typed []byte
		typed, err = a.Password(ctx, f.passphraseFile, "Storage passphrase")
		s.Passphrase = string(typed)
	}
	return s, err
}

func (f unlockFlags) unlock(ctx context.Context, a *cli.App, dir string) error {
	secret, err := f.secret(ctx, a, dir)
	if err != nil {
		return err
	}
	byDevice := secret == wire.StorageSecret{}
	if !byDevice && cli.Running(ctx, dir) {
		_, err := cli.NewClient(dir).Call(ctx, http.MethodPost, lockedpage.UnlockPath, secret, nil)
		return err
	}
	// Only the account that gave the kernel a key, or root, can take it out again.
	if err := datadir.AsOwnerWithDevice(dir, storagekey.TPMOf(dir)); err != nil {
		return err
	}
	if byDevice {
		return storagekey.UnlockDevice(dir)
	}
	err = lockedpage.Unlock(ctx, dir, secret)
	if errors.Is(err, storagekey.ErrDuress) {
		c, _, _ := datadir.LoadSettings(a, "") // bad settings must not prevent it
		provision.EraseUnderDuress(ctx, dir, c, func() {})
	}
	return err
}
