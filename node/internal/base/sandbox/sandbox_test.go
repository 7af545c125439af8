package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"outrider/field-tests/tier"
)

func file(t *testing.T, content string) *os.File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	written := os.WriteFile(path, []byte(content), 0o600)
	f, err := os.Open(path)
	if err := errors.Join(written, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

const probe = `
import os, socket, sys
private, out = sys.argv[1], open('/dev/fd/4', 'w')
for name, attempt in dict(
    input=lambda: open('/dev/fd/3').read(), environment=lambda: os.environ['PRIVATE'],
    memory=lambda: bytearray(64 << 20), output=lambda: os.pwrite(out.fileno(), b'x', 4096),
    read=lambda: open(private), write=lambda: open(private, 'a'), list=lambda: os.listdir(os.path.dirname(private)),
    chmod=lambda: os.chmod(private, 0o644), socket=socket.socket, signal=lambda: os.kill(os.getppid(), 0),
    fork=lambda: os.fork() or os._exit(0), remove=lambda: os.remove(private),
).items():
    try:
        attempt()
        print(name, file=out, flush=True)
    except (OSError, MemoryError, KeyError):
        pass
`

func TestAProgramReachesOnlyItsInputAndOutput(t *testing.T) {
	tier.Needs(t, "python3")
	t.Setenv("PRIVATE", "1")
	out := file(t, "")
	if err := Run(t.Context(), Limits{Memory: 64 << 20, Output: 4096}, file(t, "in"), out, "/usr/bin/python3", "-ISBc", probe, file(t, "key").Name()); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(out.Name())
	if err != nil || !strings.HasPrefix(string(got), "input\n") {
		t.Fatalf("%q: %v", got, err)
	}
	gaps := strings.Join(Gaps(), " ")
	needs := map[string]string{
		"read": "Landlock", "write": "Landlock", "list": "Landlock", "remove": "Landlock",
		"chmod": "seccomp", "socket": "seccomp", "signal": "seccomp", "fork": "seccomp",
	}
	for _, did := range strings.Fields(string(got))[1:] {
		if needs[did] == "" || !strings.Contains(gaps, needs[did]) {
			t.Errorf("%s succeeded; reported gaps: %q", did, gaps)
		}
	}
}

func TestWithoutLandlockTheProgramRunsAndTheGapIsReported(t *testing.T) {
	runtime.LockOSThread() // the filtered thread ends with the test
	hide := []unix.SockFilter{load(callNumber), when(unix.BPF_JEQ, unix.SYS_LANDLOCK_CREATE_RULESET, 1), unknown, allow}
	if err := errors.Join(unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), install(hide)); err != nil {
		t.Fatal(err)
	}
	err := Run(t.Context(), Limits{Memory: 64 << 20}, file(t, ""), file(t, ""), "/bin/true")
	if gaps := Gaps(); err != nil || len(gaps) != 1 || !strings.Contains(gaps[0], "Landlock") {
		t.Errorf("%q: %v", gaps, err)
	}
}
