package boot

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"outrider/node/fleet/note"
)

func withDisk(t *testing.T, test func(string) error) {
	was := testDisk
	t.Cleanup(func() { testDisk = was })
	testDisk = test
}

func TestAStoppedStoreFailsATrialOnlyOnASoundDisk(t *testing.T) {
	defer func(was bounds) { nextAnswer = was }(nextAnswer)
	nextAnswer.least = diskRetry / 2
	for diskErr, want := range map[error]string{syscall.EIO: "", syscall.EROFS: "", nil: note.CannotStore} {
		b := newBox(t)
		var answered, cured atomic.Bool
		b.storeStopped = func() bool {
			answered.Store(true)
			return !cured.Load()
		}
		withDisk(t, func(string) error {
			if !answered.Load() || cured.Load() {
				return nil
			}
			cured.Store(diskErr != nil)
			return diskErr
		})
		b.trial("2.0.0", answers, 0)
		if _, s := b.start(proven); s.Update.Why != want {
			t.Errorf("disk error %v: rollback for %q, want %q", diskErr, s.Update.Why, want)
		}
	}
}

func TestATrialIsRepeatedAfterACrashOnAFailingDisk(t *testing.T) {
	b := newBox(t)
	crashed := filepath.Join(t.TempDir(), "crashed")
	cured := false
	withDisk(t, func(string) error {
		if _, err := os.Stat(crashed); err != nil || cured {
			return nil
		}
		cured = true
		return syscall.EIO
	})
	b.trial("2.0.0", strings.Replace(answers, "echo", "mkdir '"+crashed+"' && exit 9\necho", 1), 0)
	if _, s := b.start(proven); s.Update.State != note.Done || !cured {
		t.Errorf("outcome %+v (disk has failed: %v), want it done after a failure", s.Update, cured)
	}
}
