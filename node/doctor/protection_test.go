package doctor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnencryptedFlashIsNamed(t *testing.T) {
	for _, c := range []struct {
		device, file, text string
		want               int
	}{
		{"emmc2bus/mmc_host/mmc0/block/mmcblk0/mmcblk0p2", "partition", "2", 1},
		{"pci0/usb2/2-1/block/sda/sda1", "../queue/rotational", "1", 1},
		{"pci0/ata1/block/sda/sda1", "../queue/rotational", "0", 1},
		{"pci0/ata1/block/sda/sda1", "../queue/rotational", "1", 0},
		{"pci0/virtio1/block/vda", "queue/rotational", "0", 0},
		{"virtual/block/dm-0", "dm/uuid", "LVM-1", 1},
		{"virtual/block/dm-0", "dm/uuid", "CRYPT-LUKS2-1", 0},
	} {
		e := Env{Dir: t.TempDir(), Sys: t.TempDir()}
		link, _ := deviceOf(e.Sys, e.Dir)
		device := filepath.Join(e.Sys, "devices", c.device)
		file, inside := filepath.Join(device, c.file), device
		if c.file == "dm/uuid" {
			inside += "/slaves/mmcblk0p2"
		}
		if err := errors.Join(os.MkdirAll(inside, 0o700), os.MkdirAll(filepath.Dir(link), 0o700), os.MkdirAll(filepath.Dir(file), 0o700),
			os.WriteFile(file, []byte(c.text), 0o600), os.Symlink(device, link)); err != nil {
			t.Fatal(err)
		}
		if got := checkFlash(t.Context(), e); len(got) != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestSandboxGapsMatterOnlyWithFFmpeg(t *testing.T) {
	dir, gaps := t.TempDir(), []string{"can read files"}
	t.Setenv("PATH", dir)
	if got := unconfined(gaps); got != nil {
		t.Errorf("without ffmpeg: %v", got)
	}
	if err := os.WriteFile(filepath.Join(dir, "ffmpeg"), nil, 0o700); err != nil {
		t.Fatal(err)
	}
	if got := unconfined(gaps); len(got) != 1 || !strings.Contains(got[0].Sentence, gaps[0]) || unconfined(nil) != nil {
		t.Errorf("with ffmpeg: %v", got)
	}
}
