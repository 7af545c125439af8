package imagecmd

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"outrider/node/outrider/internal/cli"
	"outrider/store/keep"
)

var (
	//go:embed mount.sh
	mountScript string
	//go:embed install.sh
	installScript string
)

// maxLogLines is how much of the tools' output an error includes.
const maxLogLines = 10

// A recipe holds the inputs of one image.
type recipe struct {
	stock, output string
	folders       []string // of .deb files
	extra         []string // packages beyond those that every node needs
	country       string
	growMiB       uint
}

// A result describes a finished image.
type result struct {
	Image     string   `json:"image"`
	Installed []string `json:"installed"` // as NAME=VERSION
	Warnings  []string `json:"warnings,omitempty"`
}

// build makes the image, and calls progress before each step. The output file appears only
// when it is complete.
func (r recipe) build(ctx context.Context, progress func(string)) (result, error) {
	if err := r.checkFiles(); err != nil {
		return result{}, err
	}
	if os.Geteuid() != 0 {
		return result{}, failure("only root can mount an image", "run this command as root")
	}
	image, err := keep.CreateTemp(filepath.Dir(r.output), "outrider-image-*.partial")
	if err != nil {
		return result{}, cli.CannotWrite(r.output, err)
	}
	defer image.Discard()
	work, err := os.MkdirTemp("", "outrider-image-")
	if err != nil {
		return result{}, err
	}
	defer os.Remove(work)
	made, err := run(r.command(ctx, image.Name(), work), progress)
	if err != nil {
		return result{}, cmp.Or(ctx.Err(), err)
	}
	stock, err := os.Stat(r.stock)
	if err != nil {
		return result{}, err
	}
	_ = image.Chmod(stock.Mode().Perm()&0o644 | 0o600) // a USB drive may have no modes
	made.Image = r.output
	return made, image.CommitNew(r.output)
}

func (r recipe) checkFiles() error {
	stock, _, err := cli.OpenPlainFile(r.stock)
	if err != nil {
		return err
	}
	defer stock.Close()
	if _, err := os.Lstat(r.output); err == nil {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "exists", Message: r.output + " exists already", Hint: "name a new file"}
	}
	for _, folder := range r.folders {
		entries, _ := os.ReadDir(folder)
		if !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".deb" }) {
			return &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: folder + " is not a readable folder with .deb files", Hint: "outrider help images"}
		}
	}
	return nil
}

// command returns mount.sh in namespaces of its own. It has no network there, and however it
// ends, the kernel removes its mounts, loop device and child processes.
func (r recipe) command(ctx context.Context, image, work string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", mountScript, "image"}, r.folders...)...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin", "LC_ALL=C",
		"STOCK=" + r.stock, "IMAGE=" + image, "WORK=" + work, fmt.Sprint("GROW=", r.growMiB),
		"COUNTRY=" + strings.ToUpper(r.country), "EXTRA=" + strings.Join(r.extra, " "), "INSTALL=" + installScript,
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
		Unshareflags: syscall.CLONE_NEWNS, // Go also makes all mounts private
	}
	return cmd
}

// run runs the scripts. They report in lines that begin with @step, @installed, @warning or
// @error. Other lines are the output of tools, and are shown only after a failure.
func run(cmd *exec.Cmd, progress func(string)) (made result, err error) {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return made, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return made, failure("cannot create namespaces: "+err.Error(), "run this command outside a container, or in a privileged one")
	}
	problem := "the image could not be made"
	var log []string
	for lines := bufio.NewScanner(out); lines.Scan(); {
		switch kind, text, _ := strings.Cut(lines.Text(), " "); kind {
		case "@step":
			progress(text)
			log = nil
		case "@installed":
			made.Installed = append(made.Installed, text)
		case "@warning":
			made.Warnings = append(made.Warnings, text)
		case "@error":
			problem = text
		default:
			log = append(log[max(0, len(log)+1-maxLogLines):], strings.TrimSpace(lines.Text()))
		}
	}
	out.Close() // after an overlong line, the scripts must fail instead of blocking
	if cmd.Wait() != nil {
		return made, failure(strings.Join(append([]string{problem}, log...), " | "), "outrider help images")
	}
	return made, nil
}

func failure(message, hint string) error {
	return &cli.Failure{Exit: cli.ExitSetup, Code: "setup", Message: message, Hint: hint}
}
