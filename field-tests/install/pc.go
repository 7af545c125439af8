//go:build field

package install

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"outrider/field-tests/scenario"
)

// A PC is a QEMU virtual machine with Debian's own kernel, udev and USB ports, and no uplink.
// It is for tests that need devices, which a Machine (a container) lacks.
type PC struct {
	dir         string
	qemu        *exec.Cmd
	shell       net.Conn // root shell on a virtio serial port
	shellOutput *bufio.Reader
	monitor     net.Conn // QEMU's control socket (QMP)
	answers     *json.Decoder
}

// pcRoot returns the cached root file system of a PC. It is kept small, because QEMU may have
// to emulate the processor. The hotspot's packages lie in /srv/packages, not installed.
func pcRoot(ctx context.Context, b Board) (string, error) {
	packages := []string{"systemd", "systemd-sysv", "udev", "linux-image-" + b.Arch, "fdisk", "dosfstools", "exfatprogs", "ntfs-3g",
		"iproute2", "iw", "busybox", "curl"}
	options := []string{
		`--essential-hook=cd "$1/etc" && mkdir -p initramfs-tools/conf.d && printf 'MODULES=list\nBUSYBOX=n\nCOMPRESS=gzip\nRESUME=none\n' >initramfs-tools/conf.d/small`,
		`--essential-hook=cd "$1/usr/share" && mkdir -p initramfs-tools/modules.d && printf 'virtio_pci\nvirtio_blk\next4\n' >initramfs-tools/modules.d/disk`,
		`--customize-hook=mkdir -p "$1/srv/packages/partial" && APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --yes --download-only ` +
			`-o Dir::Cache::Archives="$1/srv/packages" network-manager wpasupplicant dnsmasq-base`,
	}
	for _, unused := range []string{"sound", "drivers/gpu", "drivers/media", "drivers/infiniband", "drivers/net/ethernet"} {
		options = append(options, "--dpkgopt=path-exclude=*/modules/*/kernel/"+unused+"/*")
	}
	if b.Arch != runtime.GOARCH {
		options = append(options, "--architectures="+b.Arch)
	}
	return makeRoot(ctx, packages, options...)
}

// PreparePC makes the root file system of each board, as Prepare does that of a Machine.
func PreparePC(ctx context.Context) error {
	if runtime.GOARCH != X86.Arch {
		return errors.New("install: a PC is made of this machine's packages: run the test on amd64")
	}
	for _, b := range []Board{X86, ARM} {
		if _, err := exec.LookPath(b.qemu); err != nil {
			return fmt.Errorf("install: there is no %s: run sh .ci/setup images", b.qemu)
		}
		if _, err := pcRoot(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// pcTree is the script that copies the root file system to ROOT, and adds a root shell on a
// virtio port.
const pcTree = `cp -al "$LOWER" "$ROOT"
trap 'rm -rf "$ROOT"' EXIT
mkdir "$ROOT/etc/systemd/system.conf.d"
printf '[Manager]\nDefaultTimeoutStartSec=600\nDefaultDeviceTimeoutSec=600\n' >"$ROOT/etc/systemd/system.conf.d/emulated.conf"
cat >"$ROOT/etc/systemd/system/shell.service" <<'END'
[Unit]
Requires=dev-virtio\x2dports-shell.device
After=dev-virtio\x2dports-shell.device
[Service]
ExecStart=sh -c 'exec 3<>/dev/virtio-ports/shell; echo >&3; exec sh <&3 >&3 2>&3 3>&-'
Environment=HOME=/root
END`

const pcDisk = pcTree + `
cp "$DEB" "$ROOT/srv/outrider.deb"
mkfs.ext4 -q -d "$ROOT" disk 3G`

// BootPC boots a PC whose disk image is in dir and contains deb as /srv/outrider.deb.
func BootPC(ctx context.Context, dir, deb string) (*PC, error) {
	if err := makeDisk(ctx, X86, dir, pcDisk, "DEB="+deb); err != nil {
		return nil, err
	}
	return bootDisk(ctx, X86, dir, "/dev/vda", nil)
}

// BootCard boots the file "disk" in dir, an image made from [Stock]. QEMU loads the kernel itself. The
// PC has one radio on air, where number identifies it. Its Ethernet port leads to cable, one end of
// a socket pair, and nowhere else. Without a cable it has no port.
func BootCard(ctx context.Context, b Board, dir string, air *Air, number int, cable *os.File) (*PC, error) {
	listener, err := net.Listen("unix", filepath.Join(dir, "air"))
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			air.serve(number, conn)
		}
	}()
	return bootDisk(ctx, b, dir, "/dev/vda2", cable, "-rtc", "base=2020-01-01", // as without a clock battery
		"-chardev", "socket,id=air,path=air", "-device", "virtserialport,chardev=air,name=air")
}

// emulated holds kernel options for an emulated processor. With random addresses, QEMU would
// translate the shared libraries again for every process.
const emulated = "norandmaps mitigations=off cryptomgr.notests init_on_alloc=0 audit=0 nowatchdog"

func bootDisk(ctx context.Context, b Board, dir, rootDevice string, cable *os.File, options ...string) (_ *PC, err error) {
	lower, err := pcRoot(ctx, b)
	if err != nil {
		return nil, err
	}
	p := &PC{dir: dir}
	p.qemu = exec.CommandContext(ctx, b.qemu, "-nodefaults", "-display", "none", "-m", "1024",
		"-kernel", filepath.Join(lower, "vmlinuz"), "-initrd", filepath.Join(lower, "initrd.img"),
		"-append", "root="+rootDevice+" rw console="+b.console+" quiet systemd.wants=shell.service systemd.wants=air.service "+emulated,
		"-drive", "file=disk,format=raw,if=virtio,cache=unsafe", "-device", "qemu-xhci", "-device", "virtio-rng",
		"-device", "virtio-serial", "-chardev", "socket,id=shell,path=shell,server=on", "-device", "virtserialport,chardev=shell,name=shell",
		"-serial", "file:console", "-qmp", "unix:monitor,server=on,wait=off")
	p.qemu.Args = slices.Concat(p.qemu.Args, b.machine, options)
	if cable != nil {
		mac := fmt.Sprintf("52:54:00:%02x:%02x:%02x", rand.N(256), rand.N(256), rand.N(256))
		p.qemu.ExtraFiles = []*os.File{cable}
		p.qemu.Args = append(p.qemu.Args, "-netdev", "socket,id=cable,fd=3", "-device", "virtio-net,netdev=cable,romfile=,mac="+mac)
	}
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

// SetCable plugs the Ethernet cable in, or pulls it.
func (p *PC) SetCable(plugged bool) error {
	return p.qmp("set_link", map[string]any{"name": "cable", "up": plugged})
}

// PlugSerial attaches a USB serial adapter, which discards what is written to it.
func (p *PC) PlugSerial() error {
	if err := p.qmp("chardev-add", map[string]any{"id": "radio", "backend": map[string]any{"type": "null", "data": struct{}{}}}); err != nil {
		return err
	}
	return p.qmp("device_add", map[string]any{"driver": "usb-serial", "chardev": "radio", "always-plugged": true})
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
