//go:build field

package install

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
)

// stockDisk lays a PC's root file system out like Raspberry Pi OS: a FAT boot partition, a
// nearly full root partition, a pending first boot, and Wi-Fi switched off. Its Wi-Fi
// adapters come from an [Air]. To save emulation time, unrelated units are masked and udev
// looks only at the devices in use.
const stockDisk = pcTree + `
mv "$ROOT/srv/packages" packages
mkdir -p "$ROOT/boot/firmware" "$ROOT/var/lib/NetworkManager"
put() { rm -f "$ROOT/$1"; printf "$2" >"$ROOT/$1"; } # the old file is a link into the cache
put etc/fstab 'LABEL=root / ext4 defaults 0 0\nLABEL=BOOT /boot/firmware vfat defaults 0 0\ntmpfs /tmp tmpfs defaults 0 0\n'
put etc/machine-id 'uninitialized\n'
put etc/modules 'mac80211_hwsim\n'
put etc/modprobe.d/air.conf 'options mac80211_hwsim radios=0\n'
printf %s "$RELAY" >"$ROOT/srv/air.pl"
units=etc/systemd/system
cat >"$ROOT/$units/air.service" <<'END'
[Unit]
Requires=dev-virtio\x2dports-air.device
After=dev-virtio\x2dports-air.device systemd-modules-load.service
Before=NetworkManager.service
[Service]
ExecStart=perl /srv/air.pl
ExecStartPost=sh -c 'until [ -e /sys/class/net/wlan0 ]; do sleep 0.2; done'
Nice=-15
END
mkdir "$ROOT/$units/systemd-modules-load.service.d" "$ROOT/$units/systemd-udev-trigger.service.d"
put $units/systemd-modules-load.service.d/emulated.conf '[Service]\nTimeoutSec=600\n'
put $units/systemd-udev-trigger.service.d/emulated.conf '[Service]\nExecStart=\nExecStart=udevadm trigger -c add -s block -s net -s pci -s virtio\n'
for unit in getty.target timers.target modprobe@.service e2scrub_reap.service systemd-logind.service systemd-networkd.service \
	systemd-hostnamed.service systemd-networkd.socket systemd-rfkill.socket dev-hugepages.mount sys-kernel-debug.mount sys-kernel-tracing.mount; do
	ln -s /dev/null "$ROOT/$units/$unit"
done
put var/lib/NetworkManager/NetworkManager.state '[main]\nWirelessEnabled=false\n'
put var/lib/systemd/random-seed 'the same on every card'
size=$(($(du -sm "$ROOT" | cut -f1) + 70))
truncate -s $((33 + size))M stock.img
printf '1M,32M,c\n33M,,L\n' | sfdisk -q stock.img
mformat -i stock.img@@1M -T 65536 -v BOOT ::
echo arm_64bit=1 | mcopy -i stock.img@@1M - ::config.txt
echo SAMEONALLCRD | mcopy -i stock.img@@1M - ::outrider-code.txt
mkfs.ext4 -qF -b 4096 -L root -E offset=$((33 << 20)),nodiscard -d "$ROOT" stock.img ${size}M`

// Stock writes stock.img to dir, a Debian disk image without Outrider. The folder "packages"
// beside it gets the packages that the image lacks for a hotspot.
func Stock(ctx context.Context, b Board, dir string) error {
	return makeDisk(ctx, b, dir, stockDisk, "RELAY="+airRelay)
}

// makeDisk runs a script that begins with pcTree, in dir.
func makeDisk(ctx context.Context, b Board, dir, script string, env ...string) error {
	lower, err := pcRoot(ctx, b)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir = dir
	cmd.Env = append(append(os.Environ(), env...), "LOWER="+lower, fmt.Sprintf("ROOT=%s.%d", lower, os.Getpid()))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("install: make a disk: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}
