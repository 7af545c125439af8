package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/config"
	"outrider/node/home"
)

func destroyCmd(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "destroy",
		Short: "Erase this node's keys and data permanently",
		Long: `Destroy is for a machine that is about to be captured. It stops the node and
overwrites every key in the data directory within about a second. It then
removes the data: identity, network, users, admin keys, messages, and the copies
that repair, restore and backup left on this machine. It needs no password and
works whether the node is running, hung or stopped. It cannot be undone.

It asks for confirmation unless --yes is given, and lists what it could not
erase. An admin on another node should then revoke this one.`,
		Example:     "  outrider destroy\n  outrider destroy --yes",
		Args:        cobra.NoArgs,
		Annotations: exits(exitMissing, exitRefused, exitFault),
		RunE:        func(cmd *cobra.Command, _ []string) error { return destroy(cmd.Context(), a, yes) },
	}
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return a.withDryRun(dryDestroy, c)
}

// destroyed is what the verb says as JSON.
type destroyed struct {
	Dir     string   `json:"dir"`
	Node    string   `json:"node,omitempty"`
	KeysMS  int64    `json:"keys_ms"` // until no key was left
	Backups []string `json:"backups_destroyed,omitempty"`
	Away    []string `json:"backups_out_of_reach,omitempty"`
	Archive []string `json:"archive_folders,omitempty"`
	Core    []string `json:"core,omitempty"`
	Left    []string `json:"not_destroyed,omitempty"`
	Others  []string `json:"other_files,omitempty"` // in the folder, and not the node's
}

func destroy(ctx context.Context, a *app, yes bool) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if _, err := os.Stat(dir); err != nil {
		return &failure{exit: exitMissing, code: codeNoNode, message: "there is no node in " + dir, hint: "set the data directory with --dir"}
	}
	if !holdsNode(dir) { // a mistyped --dir must not cost somebody's files
		return &failure{exit: exitMissing, code: codeNoNode, message: dir + " holds no node: nothing was touched", hint: "set the data directory with --dir"}
	}
	out := destroyed{Dir: dir}
	id, network := home.NameOf(dir)
	out.Node = id
	if !yes {
		what := "Destroy the node in " + dir
		if network != "" {
			what += ", network " + network
		}
		answer, err := a.askLine(ctx, what+", with all keys and messages, permanently? Type yes")
		if err != nil {
			return withHint(err, "no_terminal", "use --yes")
		}
		if !strings.EqualFold(strings.TrimSpace(string(answer)), "yes") {
			return &failure{exit: exitRefused, code: "not_confirmed", message: "nothing was touched"}
		}
	}
	c, _, err := loadConfig(a, "")
	if err != nil {
		c = config.Default()
	}
	out.Core, out.Archive = c.Core.Servers, archiveFolders(ctx, a)
	d, err := home.Destroy(ctx, home.Order{
		Dir: dir, Files: coreKeys(dir, c.Core), Node: nodeProcess(ctx, dir), Told: func(d home.Destruction) {
			if !a.json {
				a.printf("no key of this node is left (%.1f s); removing the encrypted data\n", d.Keys.Seconds())
			}
		},
	})
	if err != nil {
		return &failure{exit: exitRefused, code: "no_permission", message: err.Error(), hint: "run this as root, or as the account that runs the node"}
	}
	out.KeysMS, out.Backups, out.Away, out.Left = d.Keys.Milliseconds(), d.Backups, d.Away, d.Left
	out.Others = d.Others
	if d.Remained != "" {
		out.Left = append(out.Left, d.Remained)
	}
	if a.json {
		err = a.emit(out)
	} else {
		showDestroyed(a, out)
	}
	if err == nil && len(out.Left) > 0 {
		err = &failure{exit: exitFault, code: "not_all", message: "not everything could be destroyed: " + strings.Join(out.Left, "; "), hint: "run it again as root, or physically destroy the disk"}
	}
	return err
}

// holdsNode reports whether a folder looks like a node's, also one that has lost
// files.
func holdsNode(dir string) bool {
	if !errors.Is(home.Find(dir), home.ErrNotInitialised) {
		return true
	}
	_, err := os.Lstat(filepath.Join(dir, "lock"))
	return err == nil
}

// coreKeys are the node's keys at the core, which may lie outside its folder.
func coreKeys(dir string, c config.Core) (out []string) {
	names := []string{c.SeedFile, c.KeyFile}
	for _, w := range c.Ways() {
		names = append(names, w.LoginFile)
	}
	for _, name := range names {
		if name == "" {
			continue
		}
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		out = append(out, name)
	}
	return out
}

// archiveTime is how long the node may take to say where archives are: a node
// that hangs must not hold up its end.
const archiveTime = 200 * time.Millisecond

func archiveFolders(ctx context.Context, a *app) (out []string) {
	ctx, cancel := context.WithTimeout(ctx, archiveTime)
	defer cancel()
	h, err := healthOf(ctx, a)
	if err != nil {
		return nil
	}
	for _, r := range h.Archives {
		if r.Folder != "" {
			out = append(out, r.Folder)
		}
	}
	return out
}

func showDestroyed(a *app, d destroyed) {
	for _, b := range d.Backups {
		a.printf("destroyed the backup %s\n", clean(b))
	}
	a.printf("the node in %s is gone\n\nThis command could not erase:\n", clean(d.Dir))
	for _, b := range d.Away {
		a.printf("  the backup %s, on a drive that is not connected\n", clean(b))
	}
	if len(d.Away) == 0 {
		a.printf("  copies of the data directory and backups that were moved or copied elsewhere\n")
	}
	for _, f := range d.Archive {
		a.printf("  the archive in %s, which is unencrypted\n", clean(f))
	}
	if len(d.Archive) == 0 {
		a.printf("  the directory of an archive, if one was written on this machine: it is unencrypted\n")
	}
	if len(d.Core) > 0 {
		a.printf("  encrypted messages in the core (%s), until they expire there\n", clean(strings.Join(d.Core, ", ")))
	}
	a.printf("  encrypted messages that other nodes carry, until they expire\n")
	if len(d.Others) > 0 {
		a.printf("  files in the data directory that are not the node's: %s\n", clean(strings.Join(d.Others, ", ")))
	}
	a.printf("On a node with the admin key: outrider revoke node %s\n", clean(cmp.Or(d.Node, "NODE")))
}
