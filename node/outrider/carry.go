package main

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
	"outrider/node/internal/space"
	"outrider/node/stick"
	"outrider/offline/carry"
)

func carryCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitNotRunning, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if watch {
				return carryPlugged(cmd.Context(), a, args[0])
			}
			return syncDrive(cmd.Context(), a, args[0], known, local)
		},
	}
	c.Flags().BoolVar(&known, "known", false, "skip a drive that this network has not used before")
	localFlag(c, &local)
	c.Flags().BoolVar(&watch, "watch", false, "sync each known drive mounted below FOLDER, until interrupted")
	return c
}

// carryPlugged carries once with each stick. One that fails is told, and the watch goes on.
func carryPlugged(ctx context.Context, a *app, folder string) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if !a.json {
		a.printf("waiting for USB drives below %s\n", clean(folder))
	}
	return carryFailure(folder, stick.Watch(ctx, folder, func(at string) bool {
		if !running(ctx, dir) {
			return false
		}
		if err := syncDrive(ctx, a, at, true, false); err != nil && ctx.Err() == nil {
			fmt.Fprintf(a.err, "%s: %s\n", clean(at), clean(err.Error()))
		}
		return true
	}))
}

// carried is what the verb prints as JSON.
type carried struct {
	Medium   string `json:"medium"`
	Took     uint64 `json:"took"` // onto the stick
	Gave     uint64 `json:"gave"` // from it
	Held     int    `json:"held"`
	Bytes    int64  `json:"bytes"`
	Complete bool   `json:"complete"`
	Damaged  int    `json:"damaged"`        // transactions lost on the stick since last time
	Lack     string `json:"lack,omitempty"` // what found no room: bytes, count, share or file
	Free     int64  `json:"free"`           // bytes
	OwnDisk  bool   `json:"own_disk,omitempty"`
}

func syncDrive(ctx context.Context, a *app, folder string, onlyKnown, local bool) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	terms, err := carryTerms(ctx, c)
	if err != nil {
		return err
	}
	if terms.Root == nil || onlyKnown { // a stick that knows nothing either is left as it is
		made, err := carry.Made(folder, terms.Network)
		if err != nil {
			return carryFailure(folder, err)
		}
		if !made && onlyKnown {
			return a.answer([]byte(`{"left_alone":true}`), func() { a.printf("%s is left alone: this network has not used it before\n", clean(folder)) })
		}
		if !made {
			return errNoRoot
		}
	}
	ownDisk, err := checkDrive(folder, c.dir, local)
	if err != nil {
		return err
	}
	m, err := carry.Open(folder, terms.Network)
	if err != nil {
		return carryFailure(folder, err)
	}
	if terms, err = exchangeRoot(ctx, c, m, terms); err != nil {
		return errors.Join(carryFailure(folder, err), m.Close())
	}
	result, err := carryContact(ctx, c, diskBudget(a, m.Dir()), m, terms, carryProgress(a))
	out := carried{
		Medium: m.ID().String(), Took: result.Took, Gave: result.Gave, Held: result.Held, Bytes: result.Bytes, Complete: result.Complete,
		Damaged: m.Damage().Frames, Lack: string(result.Lack), Free: result.Room.Free, OwnDisk: ownDisk,
	}
	if err := errors.Join(err, m.Close()); err != nil {
		return carryFailure(folder, err)
	}
	// For the doctor. The carry is over and good without it.
	_, _ = c.call(ctx, http.MethodPost, "/v1/carry/result", wire.CarryResult{Full: result.Full, Damaged: m.Damage() != (carry.Damage{})}, nil)
	if a.json {
		return a.emit(out)
	}
	a.printf("copied to the drive: %d, to the node: %d; the drive holds %d bundles, %s\n", out.Took, out.Gave, out.Held, bytesText(out.Bytes))
	if d := m.Damage(); d != (carry.Damage{}) {
		a.printf("The drive lost %d entries and %s since its last use. Check it, and sync a second drive too.\n", d.Frames, bytesText(d.Bytes))
	}
	if result.Full {
		return noRoom(folder, result)
	}
	if result.Failed {
		return &failure{exit: exitBusy, code: "incomplete", message: "sync incomplete: reading or writing the drive failed, though it does not report being full",
			hint: "what was copied is safe; check the drive's free space, run fsck, or use another", next: "outrider carry " + oneWord(folder)}
	}
	if !out.Complete {
		return &failure{exit: exitBusy, code: "incomplete", message: "sync incomplete: the connection was interrupted",
			hint: "what was copied is safe", next: "outrider carry " + oneWord(folder)}
	}
	if ownDisk {
		a.printf("%s is on this machine's own disk, not on a removable drive.\n", clean(folder))
		return nil
	}
	a.printf("The drive can be removed.\n")
	return nil
}

// noRoom says which limit was met, and what helps against that one.
func noRoom(folder string, r stick.Result) error {
	f := &failure{exit: exitBusy, code: "medium_full", next: "outrider carry " + oneWord(folder), hint: "what was copied is safe; "}
	room, others := r.Room, max(0, r.Room.Size-r.Room.Free-r.Room.Ours)
	shares := fmt.Sprintf("of its %s, %s are free, %s are carried and %s are other files or the file system's", bytesText(room.Size), bytesText(room.Free), bytesText(room.Ours), bytesText(others))
	if room.Size == 0 {
		shares = "its size is unknown, and " + bytesText(room.Ours) + " are carried"
	}
	switch r.Lack {
	case stick.LacksCount:
		f.message = fmt.Sprintf("the drive is full: it holds %d bundles at most, regardless of free space", stick.MaxBundles)
	case stick.LacksShare:
		f.message = "this node has used its share of the drive, which is divided evenly between sending nodes: " + shares
	case stick.LacksFile:
		f.message = fmt.Sprintf("a file does not fit: carried files may take %s; %s", bytesText(room.ForFiles()), shares)
		if others > room.Size/2 {
			f.message = "the drive is full of other files, and " + f.message
		}
	default:
		f.message = "the drive is full: " + shares
	}
	if r.Lack != stick.LacksCount && others > room.Size/4 {
		f.hint += "free some space on the drive, "
	}
	f.hint += "use a second drive, or sync again after this one has visited other nodes"
	return f
}

func carryProgress(a *app) func(stick.Progress) {
	f, ok := a.err.(*os.File)
	if a.json || !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return func(p stick.Progress) {
		fmt.Fprintf(a.err, "\r\x1b[K%d taken, %d given, %s\r", p.Took, p.Gave, bytesText(int64(p.BytesTaken+p.BytesOut)))
	}
}

// carryFailures are what a person can mend.
var carryFailures = []struct {
	is         error
	exit       exitCode
	code, hint string
}{
	{fs.ErrNotExist, exitMissing, "no_folder", "is the drive mounted? The directory must exist"},
	{unix.ENOTDIR, exitMissing, "not_a_folder", "give the drive's mount point"},
	{unix.EROFS, exitSetup, "read_only", "a sync must write to the drive: check its write-protect switch, or remount it (mount -o remount,rw FOLDER); if it became read-only by itself, run fsck first or copy its directory " + carry.Folder + " to another drive"},
	{fs.ErrPermission, exitSetup, "no_permission", "the drive must be writable for you; on ext4 its directory " + carry.Folder + " belongs to the account that synced first: chown -R it"},
	{carry.ErrForeign, exitConflict, "foreign_medium", "use another directory on the drive for this network"},
	{carry.ErrNotMedium, exitSetup, "not_medium", "rename its directory " + carry.Folder + " and sync again; the sending nodes still have what it held"},
	{carry.ErrBusy, exitConflict, "medium_busy", "wait for the other sync to finish"},
	{carry.ErrFull, exitBusy, "medium_full", "free some space on the drive"},
	{carry.ErrBroken, exitSetup, "medium_failed", "unplug it, plug it in and try again; nothing that was acknowledged is lost"},
}

// carryFailure says what to do about an error of the stick.
func carryFailure(folder string, err error) error {
	for _, f := range carryFailures {
		if errors.Is(err, f.is) {
			return &failure{exit: f.exit, code: f.code, message: fmt.Sprintf("carry %s: %s", folder, strings.TrimPrefix(err.Error(), "carry: ")), hint: f.hint}
		}
	}
	return err
}

// carryTerms asks the node what a stick must know.
func carryTerms(ctx context.Context, c *client) (t api.CarryTerms, err error) {
	var in wire.CarryTerms
	if _, err := c.call(ctx, http.MethodGet, "/v1/carry", nil, &in); err != nil {
		return t, err
	}
	return api.ReadCarryTerms(in)
}

var errNoRoot error = &failure{exit: exitConflict, code: "no_root", message: "the node has not contacted its network yet, and the drive has no record of it",
	hint: "use a drive that was synced at another node of the network, or connect to such a node"}

// exchangeRoot lets the network's root record travel: a node that has joined
// and met nobody learns it from the stick, and is then asked again.
func exchangeRoot(ctx context.Context, c *client, m *carry.Medium, t api.CarryTerms) (api.CarryTerms, error) {
	if t.Root != nil {
		return t, m.SetRoot(t.Root)
	}
	root := m.Root()
	if root == nil {
		return t, errNoRoot
	}
	resp, err := c.request(ctx, http.MethodPost, "/v1/carry/root", "application/octet-stream", bytes.NewReader(root), int64(len(root)))
	if err != nil {
		return t, err
	}
	resp.Body.Close()
	for tick := time.NewTicker(rootLook); ; {
		if t, err = carryTerms(ctx, c); err != nil || t.Root != nil {
			tick.Stop()
			return t, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return t, ctx.Err()
		}
	}
}

// rootLook is how often a node that was given the root record is asked
// whether it has started with it.
const rootLook = 100 * time.Millisecond

// carryContact makes a connection a link of the mesh and serves the stick on
// it.
func carryContact(ctx context.Context, c *client, disk space.Budget, m *carry.Medium, t api.CarryTerms, progress func(stick.Progress)) (r stick.Result, err error) {
	conn, err := dialSocket(ctx, c.dir)
	if err != nil {
		return r, c.transportError(ctx, err)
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
		return r, c.transportError(ctx, err)
	}
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, req)
	if err != nil {
		return r, c.transportError(ctx, err)
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		defer resp.Body.Close()
		return r, fmt.Errorf("carry: the node answers %s", resp.Status)
	}
	return stick.ContactWithin(ctx, disk, m, t, conn.(*net.UnixConn), in, slog.New(slog.DiscardHandler), progress)
}
