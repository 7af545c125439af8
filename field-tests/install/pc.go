//go:build field

package install

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"outrider/field-tests/scenario"
)

// A PC is a QEMU virtual machine with Debian's own kernel, udev and USB ports, and no network.
// It is for tests that need devices, which a Machine (a container) lacks.
type PC struct {
	dir         string
	qemu        *exec.Cmd
	shell       net.Conn // root shell on a virtio serial port
	shellOutput *bufio.Reader
	monitor     net.Conn // QEMU's control socket (QMP)
	answers     *json.Decoder
}

var pcPackages = []string{"systemd", "systemd-sysv", "udev", "linux-image-amd64", "fdisk", "dosfstools", "exfatprogs", "ntfs-3g"}

// PreparePC makes the root file system of a PC, as Prepare does that of a Machine.
func PreparePC(ctx context.Context) error {
	if runtime.GOARCH != "amd64" {
		return errors.New("install: a PC is made of this machine's packages: run the test on amd64")
	}
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		return errors.New("install: there is nothing to emulate a PC with: apt-get install qemu-system-x86")
	}
	_, err := makeRoot(ctx, pcPackages)
	return err
}

// pcDisk is the script that builds the disk image, with the package in /srv and a root shell on
// a virtio port.
const pcDisk = `cp -al "$LOWER" "$ROOT"
trap 'rm -rf "$ROOT"' EXIT
cp "$DEB" "$ROOT/srv/outrider.deb"
cat >"$ROOT/etc/systemd/system/shell.service" <<'END'
[Unit]
Requires=dev-virtio\x2dports-shell.device
After=dev-virtio\x2dports-shell.device
[Service]
ExecStart=sh -c 'exec 3<>/dev/virtio-ports/shell; echo >&3; exec sh <&3 >&3 2>&3 3>&-'
Environment=HOME=/root
END
mkfs.ext4 -q -d "$ROOT" disk 3G`

// BootPC boots a PC whose disk image is in dir and contains deb as /srv/outrider.deb.
func BootPC(ctx context.Context, dir, deb string) (_ *PC, err error) {
	lower, err := makeRoot(ctx, pcPackages)
	if err != nil {
		return nil, err
	}
	disk := exec.CommandContext(ctx, "sh", "-ec", pcDisk)
	disk.Dir = dir
	disk.Env = append(os.Environ(), "LOWER="+lower, fmt.Sprintf("ROOT=%s.%d", lower, os.Getpid()), "DEB="+deb)
	if out, err := disk.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("install: make a disk: %w: %s", err, bytes.TrimSpace(out))
	}
	p := &PC{dir: dir}
	p.qemu = exec.CommandContext(ctx, "qemu-system-x86_64", "-nodefaults", "-display", "none", "-machine", "q35", "-m", "1024",
		"-kernel", filepath.Join(lower, "vmlinuz"), "-initrd", filepath.Join(lower, "initrd.img"),
		"-append", "root=/dev/vda rw console=ttyS0 quiet mitigations=off systemd.wants=shell.service systemd.default_timeout_start_sec=600",
		"-drive", "file=disk,format=raw,if=virtio,cache=unsafe", "-device", "qemu-xhci", "-device", "virtio-rng",
		"-device", "virtio-serial", "-chardev", "socket,id=shell,path=shell,server=on", "-device", "virtserialport,chardev=shell,name=shell",
		"-serial", "file:console", "-qmp", "unix:monitor,server=on,wait=off")
	p.qemu.Dir = dir
	p.qemu.Stderr = os.Stderr
	p.qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.qemu.Start(); err != nil {
		return nil, fmt.Errorf("install: boot a PC: %w", err)
	}
	defer func() {
		if err != nil {
			p.PowerCut()
			screen, _ := os.ReadFile(filepath.Join(dir, "console"))
			err = fmt.Errorf("install: boot a PC: %w: %s", err, screen[max(0, len(screen)-4000):])
		}
	}()
	if p.shell, err = p.dial(ctx, "shell"); err != nil {
		return nil, err
	}
	p.shellOutput = bufio.NewReader(p.shell)
	if _, err = p.shellOutput.ReadString('\n'); err != nil {
		return nil, err
	}
	if p.monitor, err = p.dial(ctx, "monitor"); err != nil {
		return nil, err
	}
	p.answers = json.NewDecoder(p.monitor)
	return p, p.qmp("qmp_capabilities", map[string]any{})
}

func (p *PC) dial(ctx context.Context, socket string) (c net.Conn, err error) {
	err = scenario.Poll(ctx, "the PC's "+socket, func() (bool, error) {
		c, err = net.Dial("unix", filepath.Join(p.dir, socket))
		return err == nil, err
	})
	return c, err
}

// PowerCut kills the virtual machine.
func (p *PC) PowerCut() {
	_ = p.qemu.Process.Kill()
	_ = p.qemu.Wait() // it ends by the signal
	for _, c := range []io.Closer{p.shell, p.monitor} {
		if c != nil {
			c.Close()
		}
	}
}

// Run runs a shell script as root with set -e, and returns its output.
func (p *PC) Run(script string) (string, error) {
	const end = "\x1e"
	if _, err := fmt.Fprintf(p.shell, "(set -e\n%s\n) </dev/null; echo \"%s$?\"\n", script, end); err != nil {
		return "", fmt.Errorf("install: the PC's shell: %w", err)
	}
	out, err := p.shellOutput.ReadString(end[0])
	out = strings.TrimSpace(strings.TrimSuffix(out, end))
	if code, _ := p.shellOutput.ReadString('\n'); err != nil || code != "0\n" {
		return out, errors.Join(fmt.Errorf("install: %s: exit %s%s", script, code, out), err)
	}
	return out, nil
}

// Plug attaches a disk image as a USB drive. Only one can be attached at a time.
func (p *PC) Plug(image string) error {
	if err := p.qmp("blockdev-add", map[string]any{"driver": "file", "node-name": "flash", "filename": image}); err != nil {
		return err
	}
	return p.qmp("device_add", map[string]any{"driver": "usb-storage", "id": "stick", "drive": "flash", "removable": true})
}

// Pull detaches the USB drive, even while it is in use.
func (p *PC) Pull(ctx context.Context) error {
	if err := p.qmp("device_del", map[string]any{"id": "stick"}); err != nil {
		return err
	}
	return scenario.Poll(ctx, "the stick to be out", func() (bool, error) {
		err := p.qmp("blockdev-del", map[string]any{"node-name": "flash"})
		return err == nil, err
	})
}

// qmp sends a command to QEMU's monitor and waits for its result.
func (p *PC) qmp(what string, arguments map[string]any) error {
	err := json.NewEncoder(p.monitor).Encode(map[string]any{"execute": what, "arguments": arguments})
	for err == nil {
		var answer struct{ Return, Error json.RawMessage } // greeting and events have neither
		err = p.answers.Decode(&answer)
		if answer.Error != nil {
			err = errors.New(string(answer.Error))
		} else if answer.Return != nil {
			return nil
		}
	}
	return fmt.Errorf("install: %s: %w", what, err)
}
