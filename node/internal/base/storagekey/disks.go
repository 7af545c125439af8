package storagekey

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// maxStack is how many layers of partitions, LVM, RAID and dm-crypt are followed.
const maxStack = 8

// shareDisk reports whether two file systems, given by their device numbers, lie on one physical disk.
func shareDisk(sys string, a, b uint64) bool {
	disksOf := func(dev uint64) []string {
		return disksBelow(filepath.Join(sys, "dev/block", fmt.Sprintf("%d:%d", unix.Major(dev), unix.Minor(dev))), maxStack)
	}
	others := disksOf(b)
	return a == b || slices.ContainsFunc(disksOf(a), func(disk string) bool { return slices.Contains(others, disk) })
}

// disksBelow returns the sysfs directories of the disks that hold a block device.
func disksBelow(device string, layers int) (disks []string) {
	device, err := filepath.EvalSymlinks(device)
	if err != nil || layers == 0 {
		return nil
	}
	if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
		return disksBelow(filepath.Dir(device), layers-1)
	}
	members, _ := os.ReadDir(filepath.Join(device, "slaves")) // a disk has none
	if len(members) == 0 {
		return []string{device}
	}
	for _, m := range members {
		disks = append(disks, disksBelow(filepath.Join(device, "slaves", m.Name()), layers-1)...)
	}
	return disks
}
