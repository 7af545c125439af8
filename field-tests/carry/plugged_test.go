package carry

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"outrider/field-tests/scenario"
	medium "outrider/offline/carry"
)

func TestAStickThatIsPluggedInIsCarriedWithAndAStrangeOneLeftAlone(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	alpha, bravo := two(t, ctx)
	ours, strange, media := t.TempDir(), t.TempDir(), t.TempDir()
	carry(t, ctx, alpha, ours)

	watch := exec.CommandContext(ctx, scenario.Binary(t), "--dir", bravo.Dir, "carry", "--watch", media)
	out, err := watch.StdoutPipe()
	if err := errors.Join(err, watch.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { cancel(); _ = watch.Wait() }()
	said := bufio.NewScanner(out)
	for stick, want := range map[string]string{strange: "is left alone", ours: "can be removed"} {
		at := filepath.Join(media, "MY STICK "+filepath.Base(stick))
		if err := errors.Join(os.Mkdir(at, 0o700), unix.Mount(stick, at, "", unix.MS_BIND, "")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Unmount(at, unix.MNT_DETACH) })
		for !strings.Contains(said.Text(), want) {
			if !said.Scan() {
				t.Fatalf("the watch has ended before %q", want)
			}
		}
	}
	if left, _ := os.ReadDir(strange); len(left) > 0 {
		t.Errorf("the strange stick has %v", left)
	}
}

func TestALinkOnAStickIsNotFollowed(t *testing.T) {
	dir, own := t.TempDir(), filepath.Join(t.TempDir(), "own")
	filled(t, dir, 1)
	log := onlyLog(t, dir)
	if err := errors.Join(os.WriteFile(own, []byte("mine"), 0o600), os.Remove(log), os.Symlink(own, log)); err != nil {
		t.Fatal(err)
	}
	if _, err := medium.Open(dir, eagle); !errors.Is(err, medium.ErrNotMedium) || length(t, own) != 4 {
		t.Errorf("%v, and the machine's file has %d bytes", err, length(t, own))
	}
}

func TestAStickWithoutAFreeByteStillGetsLighter(t *testing.T) {
	dir := smallStick(t, "size=2m")
	ids := filled(t, dir, 20)
	m := plugged(t, dir)
	defer unplugged(t, m)
	m.KeepSpare()
	if err := os.WriteFile(filepath.Join(dir, "films.mkv"), make([]byte, 2<<20), 0o644); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	for range 20 { // more than the rest of the log's last block holds
		for _, id := range ids {
			if err := m.Commit(t.Context(), [][]medium.Op{{{Kind: medium.KindDrop, Key: id[:]}}}); err != nil {
				t.Fatal(err)
			}
		}
	}
}
