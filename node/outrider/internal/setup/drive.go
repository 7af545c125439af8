package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/pelletier/go-toml/v2"

	"outrider/node/api"
	"outrider/node/home"
	"outrider/offline/typed"
)

// DriveFolder is the folder of a USB drive that holds one setup file for each node.
const DriveFolder = "outrider-setup"

const (
	maxPlanBytes = 256 << 10
	maxPlans     = 1000
)

// ErrNoPlan means that a drive holds no setup file for this device.
var ErrNoPlan = errors.New("the drive has no setup file for this node in its folder " + DriveFolder)

// FromDrive sets the device up from a file NAME.toml on a mounted drive. It reports in
// NAME.txt, and after success erases the file, which holds passwords.
func (d Device) FromDrive(ctx context.Context, mount string) (r Result, err error) {
	drive, err := os.OpenRoot(mount) // symbolic links on the drive cannot lead out of it
	if err != nil {
		return r, err
	}
	defer drive.Close()
	folder, err := drive.OpenRoot(DriveFolder)
	if errors.Is(err, fs.ErrNotExist) {
		err = ErrNoPlan
	}
	if err != nil {
		return r, err
	}
	defer folder.Close()
	err = d.fresh(func() (err error) { r, err = d.fromFolder(ctx, folder); return err })
	r.Words = ""        // the admin page shows them
	r.StorageWords = "" // the service's journal must not hold them
	return r, err
}

func (d Device) fromFolder(ctx context.Context, folder *os.Root) (r Result, err error) {
	id, _ := home.NameOf(d.path("blank"))
	claim := fmt.Sprintf(".%.8s", id)
	found, p, err := d.choose(folder, claim)
	if errors.Is(err, ErrNoPlan) {
		_ = writeReport(folder, noPlanReport, noPlanText) // the drive may be read-only
	}
	if err != nil {
		return r, err
	}
	_ = folder.Remove(noPlanReport) // usually there is none
	// Claimed first, so that no second node uses the same invitation after a power cut.
	name := strings.TrimSuffix(found, claim)
	if err := errors.Join(folder.Rename(found, name+claim), syncFolder(folder)); err != nil {
		return r, fmt.Errorf("setup: the drive must be writable: %w", err)
	}
	var archive io.ReadCloser
	if p.Backup != "" {
		if archive, err = openRegular(folder, p.Backup, os.O_RDONLY); err == nil {
			defer archive.Close()
		}
	}
	if err == nil {
		r, err = d.apply(ctx, p, archive)
	}
	if err != nil {
		if _, missing := os.Stat(d.path("ready")); missing != nil && d.vacant() == nil { // not committed
			err = errors.Join(err, folder.Rename(name+claim, name))
		}
		return r, errors.Join(err, report(folder, name, "Failed: "+api.Sentence(err)))
	}
	return r, errors.Join(erase(folder, name+claim), report(folder, name, r.outcome()))
}

// outcome is the report of a setup that has made a node.
func (r Result) outcome() string {
	made := fmt.Sprintf("node %s is in the network %s", r.Node, r.Network)
	switch {
	case r.Damage == nil:
		return "Done: " + made + "."
	case !r.Damage.Incomplete:
		return "Done: " + made + ".\r\nThe backup is damaged, but nothing in it was lost. Make a new one on another drive."
	}
	return "INCOMPLETE: " + made + ", but the backup is damaged, and these parts were not restored:\r\n" + strings.Join(r.Damage.Lines(), "\r\n")
}

// choose prefers a file that this device has claimed, then one with its code, then the first without a code.
// A .txt file counts only if it is a valid setup file, and after the others without a code.
func (d Device) choose(folder *os.Root, claim string) (name string, p plan, err error) {
	dir, err := folder.Open(".")
	if err != nil {
		return "", p, err
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(3 * maxPlans) // with their reports and backups
	best := 0
	for _, n := range names {
		unclaimed := strings.TrimSuffix(n, claim)
		_, named := planName(unclaimed)
		if strings.HasPrefix(n, ".") || strings.HasPrefix(n, "~$") || !named && !mayBePlan(unclaimed) { // macOS adds ._NAME, and Word ~$NAME
			continue
		}
		candidate, err := readPlan(folder, n)
		rank := 0
		switch {
		case !named && (err != nil || candidate.Action == ""):
			continue
		case err != nil: // it may be meant for this device, so no other file is taken in its place
			return "", p, errors.Join(err, report(folder, unclaimed, "Failed: "+api.Sentence(err)))
		case strings.HasSuffix(n, claim):
			rank = 4
		case d.hasCode(candidate.Code):
			rank = 3
		case candidate.Code == "" && named:
			rank = 2
		case candidate.Code == "":
			rank = 1
		}
		if rank > best || rank == best && n < name {
			name = n
			p = candidate
			best = rank
		}
	}
	if best == 0 {
		return "", p, ErrNoPlan
	}
	return name, p, nil
}

func readPlan(folder *os.Root, name string) (plan, error) {
	f, err := openRegular(folder, name, os.O_RDONLY)
	if err != nil {
		return plan{}, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxPlanBytes+1))
	if err != nil {
		return plan{}, err
	}
	return parsePlan(raw)
}

// parsePlan's errors never quote the file.
func parsePlan(raw []byte) (p plan, err error) {
	text, err := typed.Text(raw)
	if err != nil || len(raw) > maxPlanBytes || strings.HasPrefix(text, `{\rtf`) {
		return p, errors.New("setup: a setup file is plain text of at most 256 KiB")
	}
	err = toml.NewDecoder(strings.NewReader(text)).DisallowUnknownFields().Decode(&p)
	if err == nil {
		return p, nil
	}
	where := "a line"
	if e, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := e.Position()
		where = fmt.Sprint("line ", line)
	}
	return plan{}, fmt.Errorf(`setup: %s of a setup file has an unknown or repeated key, or is not of the form key = "value"`, where)
}

func openRegular(folder *os.Root, name string, mode int) (*os.File, error) {
	f, err := folder.OpenFile(name, mode|syscall.O_NONBLOCK, 0o644)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(errors.New("setup: an entry on the drive is not a regular file"), f.Close())
	}
	return f, nil
}

func report(folder *os.Root, name, text string) error {
	return writeReport(folder, reportName(name), text)
}

func writeReport(folder *os.Root, name, text string) error {
	f, err := openRegular(folder, name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text + "\r\n")
	return errors.Join(err, f.Sync(), f.Close(), syncFolder(folder))
}

func erase(folder *os.Root, name string) error {
	f, err := openRegular(folder, name, os.O_WRONLY)
	if err != nil {
		return err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = f.WriteAt(make([]byte, min(size, maxPlanBytes)), 0)
	}
	return errors.Join(err, f.Sync(), f.Close(), folder.Remove(name))
}

func syncFolder(folder *os.Root) error {
	dir, err := folder.Open(".")
	if err != nil {
		return err
	}
	_ = dir.Sync() // not every file system of a drive can
	return dir.Close()
}
