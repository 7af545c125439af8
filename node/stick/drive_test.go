package stick

import "testing"

const (
	someMounts = "1 0 8:1 / / rw\n2 1 8:2 / /var rw\n3 1 0:9 / /run rw\n4 1 8:17 / /media/MY\\040USB rw\n"
	someFstab  = "#/dev/sdc1 /srv vfat\n/dev/sda2 /var/ ext4\n/dev/sdd1 /backup vfat noauto\n"
)

func TestAMountPointWithoutADriveIsRecognised(t *testing.T) {
	for dir, want := range map[string]Location{
		"/media/MY USB": OnDrive, "/media/MY USB/mail": OnDrive,
		"/media/MY USB2": NoDrive, "/mnt": NoDrive, "/run/media/pi/usb": NoDrive, "/backup": NoDrive,
		"/srv/mail": OnOwnDisk, "/var/backups": OnOwnDisk, "/mnt2": OnOwnDisk,
	} {
		if got := locate(someMounts, someFstab, dir, "/var/lib/outrider"); got != want {
			t.Errorf("%s: %d, want %d", dir, got, want)
		}
	}
}

func FuzzLocate(f *testing.F) {
	f.Add(someMounts, someFstab)
	f.Fuzz(func(t *testing.T, mounts, fstab string) {
		if locate(mounts, fstab, "/data", "/data") == OnDrive {
			t.Error("the data directory is taken for a drive")
		}
	})
}
