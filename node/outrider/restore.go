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

func (a *app) restoreCmd() *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Make a node again from a backup, on this board",
		Long: `Restore puts what "outrider backup" saved into the node's folder. All of the file is
read and checked before anything changes. A folder that holds a node is refused;
with --replace its content is moved into a folder beside.

The node then knows that it is a copy. When its users log in, it asks the others
for what came since the backup, and gets what still lives there. What was burned
or recalled since stays gone. If the old board turns up, it retires by itself: its
users can still read there, and are told.

With --here and without FILE this folder, which another board was restored from,
goes on as the node, and the other one retires.`,
		Example:     "  outrider restore /media/stick/outrider-eagle-o5km3mdz-20261222-140000.backup\n  outrider restore node.backup --check\n  outrider restore --here",
		Args:        cobra.MaximumNArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case f.here && len(args) == 0 && !f.check && !f.replace:
				return a.goOn()
			case f.here || len(args) == 0:
				return usageError("name the backup, or give --here alone")
			}
			return a.restoreNode(cmd.Context(), args[0], f)
		},
	}
	passwordFlag(c, &f.passwordFile, "password-file", "the backup's password")
	c.Flags().BoolVar(&f.check, "check", false, "read and check the file, and change nothing")
	c.Flags().BoolVar(&f.replace, "replace", false, "move what is in the folder into one beside")
	c.Flags().BoolVar(&f.here, "here", false, "this folder goes on, and the board that was restored from its copy retires")
	return c
}

func (a *app) restoreNode(ctx context.Context, file string, f restoreFlags) error {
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
	r := board.Restoring{Dir: dir, File: in, Password: deeplink.CanonicalPassword(password), Replace: f.replace, Now: time.Now(), Progress: a.bytesProgress("checked")}
	out := saved{File: file}
	if f.check {
		if out.Info, err = board.Check(ctx, r); err != nil {
			return boardFailure(file, err)
		}
		out.Checked = true
		if a.json {
			return a.emit(out)
		}
		a.printf("%s is whole: node %s of network %s as it was at %s, %d files, %s\n", clean(file), clean(short(out.Node)), clean(out.Network), when(out.Taken), out.Files, bytesText(out.Bytes))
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
		a.printf("the settings of this board were kept\n")
	}
	a.printf("When users log in, the node asks the others for what came since. If the old board turns up, it retires by itself.\n")
	a.next("%s, then outrider login NAME", startCommand(dir))
	return a.werr
}

// goOn lets this folder go on as the node.
func (a *app) goOn() error {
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
	a.printf("this board goes on; another one with the same node retires when it hears of it\n")
	a.next("%s, then outrider login NAME", startCommand(dir))
	return a.werr
}
