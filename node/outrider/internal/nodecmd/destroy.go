package nodecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
)

type destroyFlags struct {
	yes              bool
	settings, button string
	key              uint16
}

// DestroyCmd returns "outrider destroy", which erases the node's keys and data permanently.
func DestroyCmd(a *cli.App) *cobra.Command {
	var f destroyFlags
	c := &cobra.Command{
		Use:   "destroy",
		Short: "Erase this node's keys and data permanently",
		Long: `Destroy is for a machine that is about to be captured. It stops the node and
overwrites every key in the data directory within about a second. It then
removes the data: identity, network, users, admin keys, messages, and the copies
that repair, restore and backup left on this machine. It needs no password and
works whether the node is running, hung, locked or stopped. It cannot be undone.

It asks for confirmation unless --yes is given, and lists what it could not
erase. An admin on another node should then revoke this one.`,
		Example:     "  outrider destroy\n  outrider destroy --yes",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitRefused, cli.ExitFault),
		RunE:        func(cmd *cobra.Command, _ []string) error { return destroy(cmd.Context(), a, f) },
	}
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	c.Flags().StringVar(&f.settings, "config", "", "the settings file, if the node was started with one")
	c.Flags().StringVar(&f.button, "button", "", "wait until a key of this input device is held for 3 seconds")
	c.Flags().Uint16Var(&f.key, "key", keyProg1, "the Linux key code of that button")
	return a.WithDryRun(dryDestroy, c)
}

// destroyResult is the command's JSON output.
type destroyResult struct {
	Dir     string   `json:"dir"`
	Node    string   `json:"node,omitempty"`
	KeysMS  int64    `json:"keys_ms"` // milliseconds until all keys were erased
	Backups []string `json:"backups_destroyed,omitempty"`
	Away    []string `json:"backups_out_of_reach,omitempty"` // backups on drives that are not connected
	Archive []string `json:"archive_folders,omitempty"`      // unencrypted archives, which are not erased
	Core    []string `json:"core,omitempty"`                 // core servers that may still hold encrypted messages
	Hotspot bool     `json:"hotspot,omitempty"`              // the system keeps the hotspot's password
	Left    []string `json:"not_destroyed,omitempty"`
	Others  []string `json:"other_files,omitempty"` // files in the data directory that are not the node's

	Encrypted bool `json:"encrypted"`            // the data directory was
	Discarded bool `json:"free_space_discarded"` // as by fstrim
}

func destroy(ctx context.Context, a *cli.App, f destroyFlags) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	dir = layout.Root(dir)
	if _, err := os.Stat(dir); err != nil {
		return &cli.Failure{Exit: cli.ExitMissing, Code: cli.CodeNoNode, Message: "there is no node in " + dir, Hint: "set the data directory with --dir"}
	}
	if !holdsNode(dir) { // a mistyped --dir must not erase unrelated files
		return &cli.Failure{Exit: cli.ExitMissing, Code: cli.CodeNoNode, Message: dir + " holds no node: nothing was touched", Hint: "set the data directory with --dir"}
	}
	out := destroyResult{Dir: dir}
	id, network := home.NameOf(dir)
	out.Node = id
	if !f.yes {
		what := "Destroy the node in " + dir
		if network != "" {
			what += ", network " + network
		}
		answer, err := a.AskLine(ctx, what+", with all keys and messages, permanently? Type yes")
		if err != nil {
			return cli.WithHint(err, "no_terminal", "use --yes")
		}
		if !strings.EqualFold(strings.TrimSpace(string(answer)), "yes") {
			return &cli.Failure{Exit: cli.ExitRefused, Code: "not_confirmed", Message: "nothing was touched"}
		}
	}
	if f.button != "" {
		device, err := os.Open(f.button)
		if err != nil {
			return &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: err.Error(), Hint: "name a device in /dev/input"}
		}
		if err := awaitButton(ctx, device, f.key); err != nil {
			return fmt.Errorf("nothing was touched: %w", err)
		}
	}
	c, _, err := datadir.LoadSettings(a, f.settings)
	if err != nil {
		c = config.Default()
	}
	out.Hotspot = home.LoadWiFi(layout.Data(dir)).SSID != ""
	out.Core, out.Archive = c.Core.Servers, archiveFolders(ctx, a)
	d, err := home.Destroy(ctx, home.Order{
		Dir: dir, Files: provision.SecretFiles(dir, c), Node: cli.NodeProcess(ctx, dir), Told: func(d home.Destruction) {
			if !a.JSON {
				a.Printf("the node's key files are overwritten (%.1f s); removing its other data\n", d.Keys.Seconds())
			}
		},
	})
	if err != nil {
		return &cli.Failure{Exit: cli.ExitRefused, Code: "no_permission", Message: err.Error(), Hint: "run this as root, or as the account that runs the node"}
	}
	returnToSetup(ctx, dir)
	out.KeysMS = d.Keys.Milliseconds()
	out.Backups = d.Backups
	out.Away = d.Away
	out.Left = d.Left
	out.Others = d.Others
	out.Encrypted, out.Discarded = d.Encrypted, d.Discarded
	if d.Remained != "" {
		out.Left = append(out.Left, d.Remained)
	}
	if a.JSON {
		err = a.Emit(out)
	} else {
		showDestroyed(a, out)
	}
	if err == nil && len(out.Left) > 0 {
		err = &cli.Failure{Exit: cli.ExitFault, Code: "not_all", Message: "not everything could be destroyed: " + strings.Join(out.Left, "; "), Hint: "run it again as root, or physically destroy the disk"}
	}
	return err
}

// returnToSetup has the package serve the setup page again. The service does that itself, but only if it
// stops after the erase.
func returnToSetup(ctx context.Context, dir string) {
	if os.Geteuid() == 0 && cli.IsPackaged(dir) {
		_ = exec.CommandContext(ctx, "/usr/lib/outrider/setup-hook", "stopped").Run() // at the latest, the page returns at the next boot
	}
}

// holdsNode reports whether dir looks like a data directory, even one that has lost files.
func holdsNode(dir string) bool {
	if !errors.Is(home.Find(dir), home.ErrNotInitialised) {
		return true
	}
	_, err := os.Lstat(filepath.Join(dir, "lock"))
	return err == nil
}

// archiveQueryTimeout bounds the request for the archive directories, so that a hung node
// cannot delay its destruction.
const archiveQueryTimeout = 200 * time.Millisecond

// archiveFolders asks the running node where archives are written.
func archiveFolders(ctx context.Context, a *cli.App) (out []string) {
	ctx, cancel := context.WithTimeout(ctx, archiveQueryTimeout)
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

// onTheDisk says what a card reader can still find.
func (d destroyResult) onTheDisk() string {
	const names, trim = "the names of files, in the file system's journal", "; discard it with: sudo fstrim --all"
	switch {
	case d.Encrypted && d.Discarded:
		return "the names of files from before the data directory was encrypted, if it ever ran without"
	case d.Encrypted:
		return "earlier settings, and any data from before the data directory was encrypted, in the disk's free space" + trim
	case d.Discarded:
		return names + "; the disk's free space is discarded"
	}
	return "earlier copies of the node's keys, names and titles, in the disk's free space" + trim
}

// showDestroyed prints the result, including the data that the command could not erase.
func showDestroyed(a *cli.App, d destroyResult) {
	for _, b := range d.Backups {
		a.Printf("destroyed the backup %s\n", cli.Clean(b))
	}
	a.Printf("the node in %s is gone\n\nThis command could not erase:\n", cli.Clean(d.Dir))
	a.Printf("  %s\n", d.onTheDisk())
	a.Printf("  what flash chips keep of overwritten or discarded blocks\n")
	a.Printf("  the system's journal and DHCP leases, unless this machine runs from Outrider's image\n")
	for _, b := range d.Away {
		a.Printf("  the backup %s, on a drive that is not connected\n", cli.Clean(b))
	}
	if len(d.Away) == 0 {
		a.Printf("  copies of the data directory and backups that were moved or copied elsewhere\n")
	}
	for _, f := range d.Archive {
		a.Printf("  the archive in %s, which is unencrypted\n", cli.Clean(f))
	}
	if len(d.Archive) == 0 {
		a.Printf("  the directory of an archive, if one was written on this machine: it is unencrypted\n")
	}
	if len(d.Core) > 0 {
		a.Printf("  encrypted messages in the core (%s), until they expire there\n", cli.Clean(strings.Join(d.Core, ", ")))
	}
	a.Printf("  encrypted messages that other nodes carry, until they expire\n")
	if d.Hotspot {
		a.Printf("  the hotspot's password, in NetworkManager's profile\n")
	}
	if len(d.Others) > 0 {
		a.Printf("  files in the data directory that are not the node's: %s\n", cli.Clean(strings.Join(d.Others, ", ")))
	}
	a.Printf("On a node with the admin key: outrider revoke node %s\n", cli.Clean(cmp.Or(d.Node, "NODE")))
}

// dryDestroy describes, for --dry-run, the node that would be destroyed.
func dryDestroy(_ context.Context, a *cli.App, _ []string) ([]string, error) {
	dir, err := a.Dir()
	if err != nil || !holdsNode(dir) {
		return nil, err
	}
	id, network := home.NameOf(dir)
	return []string{fmt.Sprintf("the node %s of network %q in %s, with all keys and messages, and its backups on this machine", cli.ShortID(id), network, dir)}, nil
}
