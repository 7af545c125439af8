package main

import (
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/board"
	"outrider/node/home"
	"outrider/offline/deeplink"
)

type restoreFlags struct {
	passwordFile         string
	check, replace, here bool
}

func restoreCmd(a *app) *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a node from a backup",
		Long: `Restore unpacks a backup into the data directory, after verifying the whole
file. It refuses a directory that holds a node; --replace moves that node aside.

When users log in, the restored node asks its peers for unexpired messages since
the backup. Messages that were burned or recalled since then stay erased. If the
original machine reappears, it retires automatically: its users are notified and
can still read their messages there.

To keep the original instead, run this on it with --here and without FILE. The
restored copy then retires.`,
		Example:     "  outrider restore /media/usb/outrider-eagle-o5km3mdz-20261222-140000.backup\n  outrider restore node.backup --check\n  outrider restore --here",
		Args:        cobra.MaximumNArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case f.here && len(args) == 0 && !f.check && !f.replace:
				return goOn(a)
			case f.here || len(args) == 0:
				return usageError("name the backup, or give --here alone")
			}
			return restoreNode(cmd.Context(), a, args[0], f)
		},
	}
	passwordFlag(c, &f.passwordFile, "password-file", "the backup's password")
	c.Flags().BoolVar(&f.check, "check", false, "read and check the file, and change nothing")
	c.Flags().BoolVar(&f.replace, "replace", false, "move the existing node's data aside")
	c.Flags().BoolVar(&f.here, "here", false, "keep this node, and retire the one restored from its backup")
	return c
}

func restoreNode(ctx context.Context, a *app, file string, f restoreFlags) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	in, err := os.Open(file) // before root becomes the folder's owner
	if err != nil {
		return boardFailure(file, err)
	}
	defer in.Close()
	password, err := a.password(ctx, f.passwordFile, "Password of the backup")
	if err != nil {
		return err
	}
	r := board.Restoring{Dir: dir, File: in, Password: deeplink.CanonicalPassword(password), Replace: f.replace, Now: time.Now(), Progress: bytesProgress(a, "checked")}
	out := saved{File: file}
	if f.check {
		if out.Info, err = board.Check(ctx, r); err != nil {
			return boardFailure(file, err)
		}
		out.Checked = true
		if a.json {
			return a.emit(out)
		}
		a.printf("%s is intact: node %s of network %s as it was at %s, %d files, %s\n", clean(file), clean(short(out.Node)), clean(out.Network), when(out.Taken), out.Files, bytesText(out.Bytes))
		return a.werr
	}
	if err := asOwner(dir); err != nil {
		return setupError(err)
	}
	res, err := board.Restore(ctx, r)
	if err != nil {
		return boardFailure(file, err)
	}
	out.Info, out.Dir, out.Replaced = res.Info, dir, res.Aside
	if a.json {
		return a.emit(out)
	}
	a.printf("%s holds node %s of network %s as it was at %s\n", clean(dir), clean(short(out.Node)), clean(out.Network), when(out.Taken))
	if res.Aside != "" {
		a.printf("what was there is in %s; delete it when it is not needed\n", clean(res.Aside))
	}
	if res.Settings {
		a.printf("the settings of this machine were kept\n")
	}
	a.printf("When users log in, the node asks its peers for newer messages. If the old machine reappears, it retires automatically.\n")
	a.next("%s, then outrider login NAME", startCommand(dir))
	return a.werr
}

// goOn lets this folder go on as the node.
func goOn(a *app) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if err := home.Find(dir); err != nil {
		return setupError(err)
	}
	if err := asOwner(dir); err != nil {
		return setupError(err)
	}
	if err := board.GoOn(dir, time.Now()); err != nil {
		return boardFailure(dir, err)
	}
	if a.json {
		return a.emit(saved{Dir: dir})
	}
	a.printf("this machine stays active; any other copy of the node retires when it learns of this\n")
	a.next("%s, then outrider login NAME", startCommand(dir))
	return a.werr
}
