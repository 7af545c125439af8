# Copies STOCK to IMAGE, mounts the copy below WORK, and runs the script INSTALL inside it.
# The arguments are the folders of packages. build.go sets the variables and the namespaces.
set -eu
umask 022
fail() {
	echo "@error $1"
	exit 1
}
need() { command -v "$1" >/dev/null || fail "this machine lacks $1: install the package $2"; }
need partx util-linux
need mcopy mtools
need e2fsck e2fsprogs
[ "$GROW" = 0 ] || need sfdisk fdisk
STOCK=$(realpath -- "$STOCK")
IMAGE=$(realpath -- "$IMAGE")
mount -t tmpfs tmpfs "$WORK"
root=$WORK/root
mkdir "$root" "$WORK/boot"
# mtools and e2fsprogs give a meaning to some characters in a path.
image=$WORK/image
ln -s "$IMAGE" "$image"

echo "@step copying the stock image"
case $STOCK in
*.xz)
	need xz xz-utils
	xz --decompress --stdout "$STOCK" >"$image"
	;;
*) cp --sparse=always "$STOCK" "$image" ;;
esac

# find_partitions sets the position of the ext4 partition and of the first FAT one, in bytes.
find_partitions() {
	number= fat= end=0
	partx --noheadings --output NR,START,SECTORS "$image" >"$WORK/table" ||
		fail "the stock image has no partition table: give a raw disk image, or one compressed with xz"
	while read -r n start sectors; do
		at=$((start * 512)) bytes=$((sectors * 512))
		end=$((at + bytes > end ? at + bytes : end))
		[ "$end" -le "$(stat -Lc %s "$image")" ] || fail "the stock image is truncated: copy it again"
		case $(blkid --probe --offset "$at" --size "$bytes" --match-tag TYPE --output value "$image") in
		vfat) fat=${fat:-$at} ;;
		ext[234])
			[ -z "$number" ] || fail "the stock image has several Linux partitions: use one with a single ext4 partition"
			number=$n offset=$at size=$bytes
			;;
		esac
	done <"$WORK/table"
	[ -n "$number" ] || fail "the stock image has no ext4 partition: use an installed system, not an installer"
}
find_partitions

if [ "$GROW" != 0 ]; then
	echo "@step enlarging the root file system"
	[ $((offset + size)) = "$end" ] || fail "--grow needs an image whose root partition lies at its end"
	truncate --size "+${GROW}M" "$image"
	echo ,+ | sfdisk --quiet --no-reread --no-tell-kernel -N "$number" "$image"
	find_partitions
fi

# With this feature, the node's data is encrypted from its first byte.
tune2fs -O encrypt "$image?offset=$offset" >/dev/null ||
	echo "@warning the root file system cannot encrypt, so nodes can get no storage lock: use a stock image with a checked ext4"

mount -t ext4 -o "loop,offset=$offset,sizelimit=$size" "$image" "$root" ||
	fail "cannot mount the image: this needs loop devices and an undamaged stock image"
if [ "$GROW" != 0 ]; then
	device=$(findmnt --noheadings --output SOURCE "$root")
	exec 3<"$device" # the loop device lasts while it is open or mounted
	umount "$root"
	e2fsck -fp "$device" || [ $? = 1 ]
	resize2fs "$device"
	mount -t ext4 "$device" "$root"
	exec 3<&-
fi
[ -f "$root/usr/bin/apt-get" ] && [ -f "$root/lib/systemd/systemd" ] ||
	fail "the stock image lacks apt or systemd: use Raspberry Pi OS or Debian"
chroot "$root" /bin/true ||
	fail "this machine cannot run the image's programs: install the package qemu-user-static"

mount -t proc -o ro proc "$root/proc"
for dir in dev run; do mount -t tmpfs -o mode=755 tmpfs "$root/$dir"; done
for name in null zero full random urandom; do cp -a "/dev/$name" "$root/dev/"; done
ln -s /proc/self/fd "$root/dev/fd"
# Files are mounted one by one, because a folder may hold links to them.
mkdir "$root/run/packages" "$root/run/lock"
n=0
for folder; do
	for deb in "$(realpath -- "$folder")"/*.deb; do
		n=$((n + 1))
		target=$root/run/packages/$n-$(printf %s "${deb##*/}" | tr -c 'A-Za-z0-9._-' _)
		touch "$target"
		mount --bind -o ro "$deb" "$target"
	done
done

# A copy stands in for the boot partition, so this machine's kernel needs no FAT driver.
export MTOOLS_SKIP_CHECK=1
boot=$(awk '$1 !~ /^#/ && $2 ~ /^\/boot(\/firmware)?\/?$/ { print $2; exit }' "$root/etc/fstab")
if [ -n "$boot" ]; then
	[ -n "$fat" ] || fail "the stock image mounts $boot, but has no FAT partition: use another image"
	mcopy -s -i "$image@@$fat" ::/ "$WORK/boot"
	find "$WORK/boot" "$WORK/table" -exec touch --date=@0 {} +
	mount --bind "$WORK/boot" "$root$boot"
fi

chroot "$root" /bin/sh -c "$INSTALL"

echo "@step writing the image"
umount --recursive "$root"
# Only new and changed files are copied back, so a removal has to be repeated.
if [ -n "$boot" ] && mdir -i "$image@@$fat" ::outrider-code.txt >/dev/null 2>&1; then
	mdel -i "$image@@$fat" ::outrider-code.txt
fi
for entry in "$WORK"/boot/*; do
	if [ -e "$entry" ] && [ -n "$(find "$entry" -newer "$WORK/table")" ]; then
		mcopy -s -Q -D o -i "$image@@$fat" "$entry" ::/
	fi
done
