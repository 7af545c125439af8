package backupcmd

import (
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/board"
	"outrider/node/home"
	"outrider/node/internal/base/storagekey"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/deeplink"
)

type restoreFlags struct {
	passwordFile         string
	check, replace, here bool
}

// RestoreCmd returns "outrider restore", which restores a node from a backup.
func RestoreCmd(a *cli.App) *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a node from a backup",
		Long: `Restore unpacks a backup into the data directory, after verifying the whole
file. It refuses a directory that holds a node; --replace moves that node aside.

Damage is repaired where possible. Otherwise everything that verifies is
restored, the rest is listed, and the exit code is 10. --check prints the same
list without restoring, and exits with 9 for any damage.

When users log in, the restored node asks its peers for unexpired messages since
the backup. Messages that were burned or recalled since then stay erased. If the
original machine reappears, it retires automatically: its users are notified and
can still read their messages there.

To keep the original instead, run this on it with --here and without FILE. The
restored copy then retires.`,
		Example:     "  outrider restore /media/usb/outrider-eagle-o5km3mdz-20261222-140000.backup\n  outrider restore node.backup --check\n  outrider restore --here",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case f.here && len(args) == 0 && !f.check && !f.replace:
				return keepThisNode(a)
			case f.here || len(args) == 0:
				return cli.UsageError("name the backup, or give --here alone")
			}
			return restoreNode(cmd.Context(), a, args[0], f)
		},
	}
	cli.PasswordFlag(c, &f.passwordFile, "password-file", "the backup's password")
	c.Flags().BoolVar(&f.check, "check", false, "read and check the file, and change nothing")
	c.Flags().BoolVar(&f.replace, "replace", false, "move the existing node's data aside")
	c.Flags().BoolVar(&f.here, "here", false, "keep this node, and retire the one restored from its backup")
	return c
}

// restoreNode unpacks a backup into the data directory or, with --check, only verifies it.
func restoreNode(ctx context.Context, a *cli.App, file string, f restoreFlags) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	in, err := os.Open(file) // before root switches to the data directory's owner
	if err != nil {
		return backupFailure(file, err)
	}
	defer in.Close()
	password, err := a.Password(ctx, f.passwordFile, "Password of the backup")
	if err != nil {
		return err
	}
	r := board.Restoring{Dir: dir, File: in, Password: deeplink.CanonicalPassword(password), Replace: f.replace, Salvage: true, Now: time.Now(), Progress: bytesProgress(a, "checked")}
	if f.check {
		return checkRestore(ctx, a, file, r)
	}
	if err := datadir.AsOwner(dir); err != nil {
		return provision.Explain(err)
	}
	res, err := board.Restore(ctx, r)
	if err != nil {
		return backupFailure(file, err)
	}
	out := backupResult{File: file, Info: res.Info, Dir: dir, Replaced: res.Aside, StorageLock: storagekey.Method(dir), Damage: res.Damage}
	if a.JSON {
		_ = a.Emit(out) // a write error is kept in a.WriteErr
		return Incomplete(a, res.Damage)
	}
	a.Printf("%s holds node %s of network %s as it was at %s\n", cli.Clean(dir), cli.Clean(cli.ShortID(out.Node)), cli.Clean(out.Network), cli.When(out.Taken))
	if res.Aside != "" {
		a.Printf("what was there is in %s; delete it when it is not needed\n", cli.Clean(res.Aside))
	}
	if res.Settings {
		a.Printf("the settings of this machine were kept\n")
	}
	if out.StorageLock == storagekey.None {
		a.Printf("it has no storage lock, even if the original had one; `outrider storage lock` sets one\n")
	} else {
		a.Printf("it has this directory's storage lock (%s)\n", out.StorageLock)
	}
	a.Printf("When users log in, the node asks its peers for newer messages. If the old machine reappears, it retires automatically.\n")
	PrintDamage(a, res.Damage)
	a.Next("%s, then outrider login NAME", cli.StartCommand(dir))
	return Incomplete(a, res.Damage)
}

func checkRestore(ctx context.Context, a *cli.App, file string, r board.Restoring) error {
	res, err := board.Verify(ctx, r)
	if err != nil {
		return backupFailure(file, err)
	}
	if a.JSON {
		_ = a.Emit(backupResult{File: file, Info: res.Info, Checked: true, Damage: res.Damage}) // a write error is kept in a.WriteErr
		return failedCheck(a, file, res.Damage)
	}
	state := "intact"
	if res.Damage != nil {
		state = "damaged"
	}
	a.Printf("%s is %s: node %s of network %s as it was at %s, %d files, %s\n", cli.Clean(file), state, cli.Clean(cli.ShortID(res.Node)), cli.Clean(res.Network), cli.When(res.Taken), res.Files, cli.BytesText(res.Bytes))
	PrintDamage(a, res.Damage)
	return failedCheck(a, file, res.Damage)
}

// keepThisNode implements --here: this data directory stays the active node, and any copy
// restored from its backup retires.
func keepThisNode(a *cli.App) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if err := home.Find(dir); err != nil {
		return provision.Explain(err)
	}
	if err := datadir.AsOwner(dir); err != nil {
		return provision.Explain(err)
	}
	if err := board.GoOn(dir, time.Now()); err != nil {
		return backupFailure(dir, err)
	}
	if a.JSON {
		return a.Emit(backupResult{Dir: dir})
	}
	a.Printf("this machine stays active; any other copy of the node retires when it learns of this\n")
	a.Next("%s, then outrider login NAME", cli.StartCommand(dir))
	return a.WriteErr
}
