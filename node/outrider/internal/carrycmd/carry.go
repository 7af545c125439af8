// Package carrycmd implements "outrider carry" ([CarryCmd]), which syncs the node with a USB
// drive. The command opens the drive and acts as a mesh peer for it, over the node's socket.
package carrycmd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/internal/base/space"
	"outrider/node/outrider/internal/cli"
	"outrider/node/stick"
	"outrider/offline/carry"
)

// CarryCmd returns "outrider carry".
func CarryCmd(a *cli.App) *cobra.Command {
	var known, watch, local bool
	c := &cobra.Command{
		Use:   "carry FOLDER",
		Short: "Sync with a USB drive or any directory",
		Long: `Carry syncs the node with a USB drive as if the drive were a passing node. Run
it at one node, take the drive to the next and run it there. Everything on the
drive is encrypted. If it is unplugged early, the next sync resumes. Bundles
stay on it until they are delivered or expire.

FOLDER is the drive's mount point or any existing directory. FAT32, exFAT, NTFS
and ext4 are supported. A sync may use all free space.

With --watch it keeps running and syncs every drive mounted below FOLDER that
this network has used before.`,
		Example:     "  outrider carry /media/usb\n  outrider carry /media/usb --json\n  outrider carry --watch /media",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if watch {
				return watchDrives(cmd.Context(), a, args[0])
			}
			return syncDrive(cmd.Context(), a, args[0], known, local)
		},
	}
	c.Flags().BoolVar(&known, "known", false, "skip a drive that this network has not used before")
	cli.LocalFlag(c, &local)
	c.Flags().BoolVar(&watch, "watch", false, "sync each known drive mounted below FOLDER, until interrupted")
	return c
}

// watchDrives syncs once with each known drive that is mounted below folder, until ctx ends. It
// reports a failed sync and keeps watching.
func watchDrives(ctx context.Context, a *cli.App, folder string) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if !a.JSON {
		a.Printf("waiting for USB drives below %s\n", cli.Clean(folder))
	}
	return carryFailure(folder, stick.Watch(ctx, folder, func(at string) bool {
		if !cli.Running(ctx, dir) {
			return false
		}
		if err := syncDrive(ctx, a, at, true, false); err != nil && ctx.Err() == nil {
			fmt.Fprintf(a.Err, "%s: %s\n", cli.Clean(at), cli.Clean(err.Error()))
		}
		return true
	}))
}

// syncResult is the command's JSON output.
type syncResult struct {
	Medium   string `json:"medium"` // the drive's ID
	Took     uint64 `json:"took"`   // bundles copied to the drive
	Gave     uint64 `json:"gave"`   // bundles copied to the node
	Held     int    `json:"held"`   // bundles on the drive now
	Bytes    int64  `json:"bytes"`  // their total size
	Complete bool   `json:"complete"`
	Damaged  int    `json:"damaged"`        // transactions lost on the drive since its last use
	Lack     string `json:"lack,omitempty"` // the limit that was reached: bytes, count, share or file
	Free     int64  `json:"free"`           // bytes
	OwnDisk  bool   `json:"own_disk,omitempty"`
}

// syncDrive exchanges bundles (the mesh's encrypted units) between the node and the drive at
// folder, and prints the result. With onlyKnown, it skips a drive that this network has not
// used. With allowOwnDisk, folder may be on this machine's own disk.
func syncDrive(ctx context.Context, a *cli.App, folder string, onlyKnown, allowOwnDisk bool) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	terms, err := carryTerms(ctx, c)
	if err != nil {
		return err
	}
	if terms.Root == nil || onlyKnown { // do not initialise a new drive in either case
		made, err := carry.Made(folder, terms.Network)
		if err != nil {
			return carryFailure(folder, err)
		}
		if !made && onlyKnown {
			return a.Answer([]byte(`{"left_alone":true}`), func() { a.Printf("%s is left alone: this network has not used it before\n", cli.Clean(folder)) })
		}
		if !made {
			return errNoRoot
		}
	}
	ownDisk, err := cli.CheckDrive(folder, c.Dir, allowOwnDisk)
	if err != nil {
		return err
	}
	m, err := carry.Open(folder, terms.Network)
	if err != nil {
		return carryFailure(folder, err)
	}
	if err := exchangeRoot(ctx, c, m, terms); err != nil {
		return errors.Join(carryFailure(folder, err), m.Close())
	}
	result, err := contactWithSecrets(ctx, a, c, m)
	out := syncResult{
		Medium: m.ID().String(), Took: result.Took, Gave: result.Gave, Held: result.Held, Bytes: result.Bytes, Complete: result.Complete,
		Damaged: m.Damage().Frames, Lack: string(result.Lack), Free: result.Room.Free, OwnDisk: ownDisk,
	}
	if err := errors.Join(err, m.Close()); err != nil {
		return carryFailure(folder, err)
	}
	// Record the result for "outrider doctor". The sync has succeeded even if this fails.
	_, _ = c.Call(ctx, http.MethodPost, "/v1/carry/result", wire.CarryResult{Full: result.Full, Damaged: m.Damage() != (carry.Damage{})}, nil)
	if a.JSON {
		return a.Emit(out)
	}
	a.Printf("copied to the drive: %d, to the node: %d; the drive holds %d bundles, %s\n", out.Took, out.Gave, out.Held, cli.BytesText(out.Bytes))
	if d := m.Damage(); d != (carry.Damage{}) {
		a.Printf("The drive lost %d entries and %s since its last use. Check it, and sync a second drive too.\n", d.Frames, cli.BytesText(d.Bytes))
	}
	if result.Full {
		return driveFullFailure(folder, result)
	}
	if result.Failed {
		return &cli.Failure{Exit: cli.ExitBusy, Code: "incomplete", Message: "sync incomplete: reading or writing the drive failed, though it does not report being full",
			Hint: "what was copied is safe; check the drive's free space, run fsck, or use another", Next: "outrider carry " + cli.OneWord(folder)}
	}
	if !out.Complete {
		return &cli.Failure{Exit: cli.ExitBusy, Code: "incomplete", Message: "sync incomplete: the connection was interrupted",
			Hint: "what was copied is safe", Next: "outrider carry " + cli.OneWord(folder)}
	}
	if ownDisk {
		a.Printf("%s is on this machine's own disk, not on a removable drive.\n", cli.Clean(folder))
		return nil
	}
	a.Printf("The drive can be removed.\n")
	return nil
}

// driveFullFailure returns a failure that says which of the drive's limits was reached, and how
// to get past it.
func driveFullFailure(folder string, r stick.Result) error {
	f := &cli.Failure{Exit: cli.ExitBusy, Code: "medium_full", Next: "outrider carry " + cli.OneWord(folder), Hint: "what was copied is safe; "}
	room, others := r.Room, max(0, r.Room.Size-r.Room.Free-r.Room.Ours)
	shares := fmt.Sprintf("of its %s, %s are free, %s are carried and %s are other files or the file system's", cli.BytesText(room.Size), cli.BytesText(room.Free), cli.BytesText(room.Ours), cli.BytesText(others))
	if room.Size == 0 {
		shares = "its size is unknown, and " + cli.BytesText(room.Ours) + " are carried"
	}
	switch r.Lack {
	case stick.LacksCount:
		f.Message = fmt.Sprintf("the drive is full: it holds %d bundles at most, regardless of free space", stick.MaxBundles)
	case stick.LacksShare:
		f.Message = "this node has used its share of the drive, which is divided evenly between sending nodes: " + shares
	case stick.LacksFile:
		f.Message = fmt.Sprintf("a file does not fit: carried files may take %s; %s", cli.BytesText(room.ForFiles()), shares)
		if others > room.Size/2 {
			f.Message = "the drive is full of other files, and " + f.Message
		}
	default:
		f.Message = "the drive is full: " + shares
	}
	if r.Lack != stick.LacksCount && others > room.Size/4 {
		f.Hint += "free some space on the drive, "
	}
	f.Hint += "use a second drive, or sync again after this one has visited other nodes"
	return f
}

// carryProgress returns a function that shows a sync's progress, or nil if the output is JSON
// or not a terminal.
func carryProgress(a *cli.App) func(stick.Progress) {
	f, ok := a.Err.(*os.File)
	if a.JSON || !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return func(p stick.Progress) {
		fmt.Fprintf(a.Err, "\r\x1b[K%d taken, %d given, %s\r", p.Took, p.Gave, cli.BytesText(int64(p.BytesTaken+p.BytesOut)))
	}
}

// carryFailures maps the drive errors that a user can fix to exit codes and hints.
var carryFailures = []struct {
	is         error
	exit       cli.ExitCode
	code, hint string
}{
	{fs.ErrNotExist, cli.ExitMissing, "no_folder", "is the drive mounted? The directory must exist"},
	{unix.ENOTDIR, cli.ExitMissing, "not_a_folder", "give the drive's mount point"},
	{unix.EROFS, cli.ExitSetup, "read_only", "a sync must write to the drive: check its write-protect switch, or remount it (mount -o remount,rw FOLDER); if it became read-only by itself, run fsck first or copy its directory " + carry.Folder + " to another drive"},
	{fs.ErrPermission, cli.ExitSetup, "no_permission", "the drive must be writable for you; on ext4 its directory " + carry.Folder + " belongs to the account that synced first: chown -R it"},
	{carry.ErrForeign, cli.ExitConflict, "foreign_medium", "use another directory on the drive for this network"},
	{carry.ErrNotMedium, cli.ExitSetup, "not_medium", "rename its directory " + carry.Folder + " and sync again; the sending nodes still have what it held"},
	{carry.ErrBusy, cli.ExitConflict, "medium_busy", "wait for the other sync to finish"},
	{carry.ErrFull, cli.ExitBusy, "medium_full", "free some space on the drive"},
	{carry.ErrBroken, cli.ExitSetup, "medium_failed", "unplug it, plug it in and try again; nothing that was acknowledged is lost"},
}

// carryFailure converts a known error of the drive to a cli.Failure.
func carryFailure(folder string, err error) error {
	for _, f := range carryFailures {
		if errors.Is(err, f.is) {
			return &cli.Failure{Exit: f.exit, Code: f.code, Message: fmt.Sprintf("carry %s: %s", folder, strings.TrimPrefix(err.Error(), "carry: ")), Hint: f.hint}
		}
	}
	return err
}

// carryTerms asks the node for the network parameters that a sync needs.
func carryTerms(ctx context.Context, c *cli.Client) (t api.CarryTerms, err error) {
	var in wire.CarryTerms
	if _, err := c.Call(ctx, http.MethodGet, "/v1/carry", nil, &in); err != nil {
		return t, err
	}
	return api.ReadCarryTerms(in)
}

var errNoRoot error = &cli.Failure{Exit: cli.ExitConflict, Code: "no_root", Message: "the node has not contacted its network yet, and the drive has no record of it",
	Hint: "use a drive that was synced at another node of the network, or connect to such a node"}

// exchangeRoot copies the network's root record, which holds its public root key, from the node
// to the drive. A node that has joined but has met no peer lacks the record. In that case
// exchangeRoot copies the record from the drive to the node, and waits for the node to start with it.
func exchangeRoot(ctx context.Context, c *cli.Client, m *carry.Medium, t api.CarryTerms) error {
	if t.Root != nil {
		return m.SetRoot(t.Root)
	}
	root := m.Root()
	if root == nil {
		return errNoRoot
	}
	resp, err := c.Request(ctx, http.MethodPost, "/v1/carry/root", "application/octet-stream", bytes.NewReader(root), int64(len(root)))
	if err != nil {
		return err
	}
	resp.Body.Close()
	for tick := time.NewTicker(rootPollInterval); ; {
		if t, err = carryTerms(ctx, c); err != nil || t.Root != nil {
			tick.Stop()
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// rootPollInterval is how often exchangeRoot asks whether the node has started with the root record.
const rootPollInterval = 100 * time.Millisecond

// carryContact upgrades a connection to the node's socket to a mesh link, and runs the drive's
// side of the contact over it.
func carryContact(ctx context.Context, c *cli.Client, disk space.Budget, m *carry.Medium, t api.CarryTerms, progress func(stick.Progress)) (r stick.Result, err error) {
	conn, err := cli.DialSocket(ctx, c.Dir)
	if err != nil {
		return r, c.TransportError(ctx, err)
	}
	defer conn.Close()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://outrider/v1/carry", nil)
	if err != nil {
		return r, err
	}
	req.Header.Set("X-Outrider", "1")
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", wire.CarryProtocol)
	req.Header.Set("Outrider-Medium", m.ID().String())
	if err := req.Write(conn); err != nil {
		return r, c.TransportError(ctx, err)
	}
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, req)
	if err != nil {
		return r, c.TransportError(ctx, err)
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		defer resp.Body.Close()
		return r, fmt.Errorf("carry: the node answers %s", resp.Status)
	}
	return stick.ContactWithin(ctx, disk, m, t, conn.(*net.UnixConn), in, slog.New(slog.DiscardHandler), progress)
}
