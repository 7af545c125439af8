package stick

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestWatchNoticesAMountBeforeItsRestEnds(t *testing.T) {
	const folderEnv = "OUTRIDER_MOUNT_FOLDER"
	folder := os.Getenv(folderEnv)
	if folder == "" {
		cmd := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--mount", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), folderEnv+"="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("in a mount namespace: %v\n%s", err, out)
		}
		return
	}
	mount := func() error { return unix.Mount("tmpfs", folder, "tmpfs", 0, "") }
	if err := mount(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), mountRest-time.Second)
	defer cancel()
	calls := 0
	err := Watch(ctx, folder, func(string) bool {
		calls++
		switch calls {
		case 1:
			return false
		case 2:
			if err := mount(); err != nil {
				t.Error(err)
			}
		default:
			cancel()
		}
		return true
	})
	if err != nil || calls != 3 {
		t.Errorf("got %d calls and error %v, want 3 (a mount, its retry, a new mount) and no error", calls, err)
	}
}
