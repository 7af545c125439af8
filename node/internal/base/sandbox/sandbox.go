// Package sandbox runs a program that parses untrusted files: with resource limits, without
// sockets or child processes (seccomp), and with no files but its libraries, its input and its
// output (Landlock). It needs neither privileges nor namespaces, which the systemd unit denies.
// Start with [Run]; [Gaps] reports which restrictions this machine cannot apply.
//
// Go runs no code between fork and exec. So the calling binary starts itself under another
// name, and this package's init restricts that process and replaces it with the program.
package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The paths under which the program opens its two files.
const (
	Input  = "/dev/fd/3"
	Output = "/dev/fd/4"

	inputFD, outputFD = 3, 4
)

const (
	launcher    = "outrider-sandbox"
	setupFailed = 125     // the launcher's exit status
	stackBytes  = 2 << 20 // each thread's stack counts as memory
)

// ErrSetup means that the program was not run.
var ErrSetup = errors.New("the program cannot be started in a sandbox")

// Limits are in bytes.
type Limits struct {
	Memory int64 // heap, stacks and other private data
	Output int64
}

// Run runs the program at an absolute path and discards what it prints. Restrictions that
// the kernel does not offer are left out: see Gaps.
func Run(ctx context.Context, l Limits, in, out *os.File, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Args = append([]string{launcher, fmt.Sprint(max(l.Memory, 1), max(l.Output, 0)), program}, args...)
	cmd.Env = []string{"OPENBLAS_NUM_THREADS=1"} // some builds of ffmpeg link it, and it reserves memory for each core
	cmd.Dir, cmd.ExtraFiles = "/", []*os.File{in, out}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // Pdeathsig follows the thread
	defer runtime.UnlockOSThread()
	err := cmd.Run()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() == setupFailed {
		return errors.Join(ErrSetup, err)
	}
	return err
}

// Gaps describes what a program can still do on this machine.
func Gaps() (gaps []string) {
	if landlockVersion() == 0 {
		gaps = append(gaps, "can access this account's files, because Landlock is not available")
	}
	if !hasSeccomp() {
		gaps = append(gaps, "can use the network, because seccomp is not available")
	}
	return gaps
}

// The restrictions apply to one thread, and init is locked to one.
func init() {
	if len(os.Args) > 2 && os.Args[0] == launcher {
		fmt.Fprintln(os.Stderr, launch(os.Args[1], os.Args[2:]))
		os.Exit(setupFailed)
	}
}

// launch returns only if it fails.
func launch(limits string, args []string) error {
	debug.SetGCPercent(-1) // the runtime may get no more memory once the limit is set
	var memory, output uint64
	_, err := fmt.Sscan(limits, &memory, &output)
	argv, argErr := syscall.SlicePtrFromStrings(args)
	env, envErr := syscall.SlicePtrFromStrings(os.Environ())
	if err := errors.Join(err, argErr, envErr); err != nil {
		return err
	}
	// If memory runs out anyway, the kernel is to kill this process first. A container may forbid asking.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	if err := errors.Join(
		unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), restrictFiles(args[0]), restrictCalls(),
		lower(unix.RLIMIT_CORE, 0), lower(unix.RLIMIT_FSIZE, output), lower(unix.RLIMIT_STACK, stackBytes), lower(unix.RLIMIT_DATA, memory),
	); err != nil {
		return err
	}
	// syscall.Exec would allocate.
	_, _, errno := unix.RawSyscall(unix.SYS_EXECVE, uintptr(unsafe.Pointer(argv[0])), uintptr(unsafe.Pointer(&argv[0])), uintptr(unsafe.Pointer(&env[0])))
	return errno
}

// lower uses prlimit, because the systemd unit denies setrlimit.
func lower(resource int, to uint64) error {
	var now unix.Rlimit
	if err := unix.Prlimit(0, resource, nil, &now); err != nil {
		return err
	}
	to = min(to, now.Cur)
	return unix.Prlimit(0, resource, &unix.Rlimit{Cur: to, Max: to}, nil)
}
