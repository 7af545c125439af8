# Runs inside the image. It installs Outrider and the packages EXTRA from /run/packages, removes
# what cards must not share, and turns the hotspot on for the first start.
set -eu
export PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive
fail() {
	echo "@error $1"
	exit 1
}
write() { mkdir -p "${1%/*}" && cat >"$1"; }
installed() { dpkg-query --show --showformat '${db:Status-Status} ${Package}=${Version}\n' | sed -n 's/^installed //p' | sort; }
apt_get() {
	apt-get -q -o Dir::Etc::SourceList=/run/apt/sources.list -o Dir::Etc::SourceParts=- -o Dir::State::Lists=/run/apt/lists \
		-o Dir::Cache=/run/apt -o APT::Sandbox::User=root -o Dpkg::Use-Pty=0 \
		-o Dpkg::Options::=--force-confold -o Dpkg::Options::=--force-unsafe-io "$@"
}
[ -z "$(ls -A /var/lib/outrider 2>/dev/null)" ] ||
	fail "Outrider has already run in this image, so all cards would hold its keys: use a stock image"
boot=/boot
[ ! -d /boot/firmware ] || boot=/boot/firmware
arch=$(dpkg --print-architecture)
machine_id=$(cat /etc/machine-id 2>/dev/null || echo uninitialized)

echo "@step reading the packages"
cd /run/packages
for deb in *.deb; do
	dpkg-deb --field "$deb" >/run/fields || fail "${deb#*-} is not a Debian package: copy it again"
	grep -qxE "Architecture: ($arch|all)" /run/fields || continue
	grep . /run/fields >>Packages
	printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum "$deb")" >>Packages
done
grep -qsx 'Package: outrider' Packages || fail "no folder has outrider_VERSION_$arch.deb: give the release's folder with --packages"
mkdir -p /run/apt/lists/partial /run/apt/archives/partial
echo 'deb [trusted=yes] file:/run/packages ./' >/run/apt/sources.list
apt_get update >/dev/null
set -- outrider $EXTRA
installed >/run/before
for name in network-manager wpasupplicant dnsmasq-base; do
	grep -q "^$name=" /run/before || set -- "$@" "$name"
done
for name in iw iproute2; do
	if grep -q "^$name=" /run/before; then
		continue
	elif grep -qx "Package: $name" Packages; then
		set -- "$@" "$name"
	else
		echo "@warning the nodes cannot link by Wi-Fi without the package $name: add it to a folder of --packages"
	fi
done
set -- --yes --no-install-recommends --no-remove install "$@"
apt_get --simulate "$@" >/run/plan 2>&1 || {
	grep -E '^E: |Depends: |Breaks: |Conflicts: ' /run/plan || true
	fail "the image needs more packages: add those named here, for $arch, to a folder of --packages"
}

echo "@step installing"
# No service may start here, where it would make keys.
policy=/usr/sbin/policy-rc.d
[ ! -e $policy ] || mv $policy /run/policy-rc.d
printf '#!/bin/sh\nexit 101\n' >$policy
chmod +x $policy
apt_get "$@" || fail "a package could not be installed; if the image is full, add --grow 512"
rm $policy
[ ! -e /run/policy-rc.d ] || mv /run/policy-rc.d $policy
installed | comm -13 /run/before - | sed 's/^/@installed /'

echo "@step preparing the first start"
systemctl enable NetworkManager.service outrider.service outrider-wifi.service outrider-setup.service outrider-http.socket
# It would hold up the boot until somebody answers on the console.
systemctl mask systemd-firstboot.service
touch "$boot/outrider-hotspot.txt"
date +%s >/etc/outrider-image-date # for setup-hook
(umask 077 && echo '{"links":true}' | write /var/lib/outrider-wifi/settings)
# Cloud-init would give each port a DHCP profile, which takes precedence over the one below.
[ ! -d /etc/cloud ] || echo 'network: {config: disabled}' | write /etc/cloud/cloud.cfg.d/99-outrider-network.cfg
# The standard firmware of a Raspberry Pi 3B+, 4 or 5 takes about seven phones and nodes, the minimal one 19.
minimal=$(update-alternatives --list cyfmac43455-sdio.bin 2>/dev/null | grep -m 1 minimal) &&
	update-alternatives --quiet --set cyfmac43455-sdio.bin "$minimal"
# Raspberry Pi OS asks for a new user on the screen, in place of the login prompt with the device code.
# A userconf.txt that is added later still works.
if systemctl --quiet is-enabled userconfig.service 2>/dev/null; then
	printf '[Unit]\nConditionPathExistsGlob=%s/userconf*\n' "$boot" | write /etc/systemd/system/userconfig.service.d/outrider.conf
	systemctl enable getty@tty1.service
fi

# The card must not record who was near: no journal, no DHCP leases of phones, no swapped memory.
printf '[Journal]\nStorage=volatile\nForwardToSyslog=no\n' | write /etc/systemd/journald.conf.d/outrider.conf
echo leasefile-ro | write /etc/NetworkManager/dnsmasq-shared.d/outrider-leases.conf
[ ! -d /etc/rpi ] || printf '[Main]\nMechanism=zram\n' | write /etc/rpi/swap.conf.d/80-outrider.conf

if [ -n "$COUNTRY" ]; then
	echo "options cfg80211 ieee80211_regdom=$COUNTRY" | write /etc/modprobe.d/outrider-wifi.conf
	[ -e /lib/firmware/regulatory.db ] ||
		echo "@warning the kernel ignores --country without the package wireless-regdb: add --install wireless-regdb"
else
	echo "@warning no Wi-Fi country was given, and some adapters start no hotspot without one: add --country"
fi
wired=/etc/NetworkManager/system-connections/outrider-wired.nmconnection
write $wired <<'END'
# A cable between two nodes has no DHCP server, so each port also gets a link-local address.
# Any other profile takes precedence.
[connection]
id=outrider-wired
uuid=6f757472-6964-4572-a877-697265643031
type=ethernet
autoconnect-priority=-900
multi-connect=3

[ipv4]
method=auto
link-local=3
dhcp-timeout=2147483647

[ipv6]
method=link-local
END
chmod 600 $wired

# Either form makes systemd generate an ID. Only the first also runs the units for a first
# boot, with which Raspberry Pi OS fills the card.
rm -f /etc/machine-id
case $machine_id in
uninitialized) echo uninitialized ;;
esac >/etc/machine-id
rm -f /var/lib/dbus/machine-id /var/lib/systemd/random-seed /var/lib/systemd/credential.secret \
	/var/lib/NetworkManager/secret_key /etc/ssh/ssh_host_* "$boot/outrider-code.txt"
if [ -x /usr/sbin/sshd ]; then
	write /etc/systemd/system/ssh.service.d/host-keys.conf <<-'END'
		# Each card makes its own host keys, before sshd checks its settings.
		[Service]
		ExecStartPre=
		ExecStartPre=/usr/bin/ssh-keygen -A
		ExecStartPre=/usr/sbin/sshd -t
	END
fi

awk -F: '$2 == "" { print "@warning the account " $1 " has no password, so anybody with a keyboard can log in: set one on each node" }' /etc/shadow
