package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSwap(t *testing.T) {
	root := t.TempDir()
	proc, sys, file := filepath.Join(root, "proc"), filepath.Join(root, "sys"), filepath.Join(root, "swap file")
	write := func(path, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(file, "")
	write(filepath.Join(sys, "class/block/dm-7/dm/uuid"), "CRYPT-PLAIN-swap\n")
	write(filepath.Join(sys, "class/block/dm-8/dm/uuid"), "LVM-abc\n")
	write(filepath.Join(sys, "class/block/dm-8/slaves/dm-7/dm/uuid"), "CRYPT-LUKS2-abc\n")
	write(filepath.Join(sys, "class/block/dm-9/slaves/dm-7/dm/uuid"), "CRYPT-LUKS2-abc\n")
	write(filepath.Join(sys, "class/block/dm-9/slaves/sdz1/size"), "1\n")
	write(filepath.Join(sys, "block/zram0/backing_dev"), "none\n")
	write(filepath.Join(sys, "block/zram1/backing_dev"), "/dev/sdz9\n")
	quoted := strings.ReplaceAll(file, " ", `\040`)
	ask := func(pid int, names ...string) string {
		text := "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"
		for _, n := range names {
			text += n + "                              partition\t1000\t\t0\t\t-2\n"
		}
		write(filepath.Join(proc, "swaps"), text)
		out := checkSwap(t.Context(), Env{Proc: proc, Sys: sys, Running: Running{PID: pid}})
		if len(out) == 0 {
			return ""
		}
		return out[0].ID + " " + out[0].Sentence
	}
	for _, c := range []struct{ name, want string }{
		{"/dev/zram0", ""}, {"/dev/zram2", ""}, {"/dev/dm-7", ""}, {"/dev/dm-8", ""},
		{"/dev/zram1", "/dev/zram1"}, {"/dev/dm-9", "/dev/dm-9"}, {"/dev/sdz2", "/dev/sdz2"}, {quoted, file},
	} {
		got := ask(0, c.name)
		if (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q", c.name, got)
		}
	}
	var st unix.Stat_t
	if err := unix.Stat(file, &st); err != nil {
		t.Fatal(err)
	}
	write(filepath.Join(sys, "dev/block", fmt.Sprintf("%d:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))), "dm/uuid"), "CRYPT-LUKS2-root")
	if got := ask(0, quoted); got != "" {
		t.Errorf("a file on an encrypted disk: %q", got)
	}
	write(filepath.Join(proc, "42/cgroup"), "0::/system.slice/outrider.service\n")
	write(filepath.Join(sys, "fs/cgroup/system.slice/outrider.service/memory.swap.max"), "0\n")
	if got := ask(42, "/dev/sdz2"); got != "" {
		t.Errorf("a node that is never swapped out: %q", got)
	}
	write(filepath.Join(sys, "fs/cgroup/system.slice/outrider.service/memory.swap.max"), "max\n")
	if got := ask(42, "/dev/sdz2"); got == "" {
		t.Error("a node that can be swapped out")
	}
	write(filepath.Join(proc, "42/status"), "Name:\toutrider\nVmLck:\t 1900000 kB\nVmRSS:\t   45000 kB\n")
	if got := ask(42, "/dev/sdz2"); got != "" {
		t.Errorf("a node that has locked its memory: %q", got)
	}
	write(filepath.Join(proc, "42/status"), "Name:\toutrider\nVmLck:\t    4000 kB\nVmRSS:\t   45000 kB\n")
	if got := ask(42, "/dev/sdz2"); got == "" {
		t.Error("a node that has locked a part of its memory")
	}
	if got := ask(0); got != "" {
		t.Errorf("no swap: %q", got)
	}
}

func FuzzSwaps(f *testing.F) {
	f.Add("Filename\tType\n/dev/dm-1  partition 1 0 -2\n/a\\040b file")
	f.Fuzz(func(t *testing.T, text string) {
		for _, name := range parseSwaps(text) {
			if name == "" || name[0] != '/' {
				t.Errorf("%q", name)
			}
		}
	})
}
