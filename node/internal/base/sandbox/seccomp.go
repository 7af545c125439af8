package sandbox

import (
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// denied are the calls that reach the network or other processes, hold memory outside
// the limit, or change files in ways that Landlock does not cover.
var denied = []uint32{
	unix.SYS_SOCKET, unix.SYS_SOCKETPAIR,
	unix.SYS_PTRACE, unix.SYS_PROCESS_VM_READV, unix.SYS_PROCESS_VM_WRITEV,
	unix.SYS_KILL, unix.SYS_TKILL, unix.SYS_TGKILL, unix.SYS_RT_SIGQUEUEINFO, unix.SYS_RT_TGSIGQUEUEINFO,
	unix.SYS_KEYCTL, unix.SYS_ADD_KEY, unix.SYS_REQUEST_KEY, unix.SYS_UNSHARE, unix.SYS_BPF, unix.SYS_PERF_EVENT_OPEN,
	unix.SYS_MEMFD_CREATE, unix.SYS_SHMGET,
	unix.SYS_TRUNCATE, unix.SYS_FCHMOD, unix.SYS_FCHMODAT, unix.SYS_FCHOWNAT, unix.SYS_SETXATTR, unix.SYS_LSETXATTR,
}

// architecture returns the kernel's name for this architecture, or 0, and the older forms of denied calls that it has.
func architecture() (id uint32, older []uint32) {
	switch runtime.GOARCH {
	case "amd64":
		return unix.AUDIT_ARCH_X86_64, []uint32{57, 58, 90, 92, 94} // fork, vfork, chmod, chown, lchown
	case "arm":
		return unix.AUDIT_ARCH_ARM, []uint32{2, 190, 15, 182, 16, 212, 198, 193} // the same, chown32, lchown32, truncate64
	case "arm64":
		return unix.AUDIT_ARCH_AARCH64, nil
	}
	return 0, nil
}

// hasSeccomp offers a nil filter, which only a kernel with filters tries to read.
func hasSeccomp() bool {
	id, _ := architecture()
	return id != 0 && unix.Prctl(unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, 0, 0, 0) == unix.EFAULT
}

func restrictCalls() error {
	if !hasSeccomp() {
		return nil
	}
	return install(filter())
}

func install(f []unix.SockFilter) error {
	program := unix.SockFprog{Len: uint16(len(f)), Filter: &f[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}

// Offsets in struct seccomp_data.
const callNumber, callArchitecture, firstArgument = 0, 4, 16

var (
	allow   = unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}
	deny    = unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)}
	unknown = unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)}
)

func load(offset uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
}

// when runs the next n instructions only if the test holds.
func when(test uint16, value uint32, n uint8) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | test, K: value, Jf: n}
}

func filter() []unix.SockFilter {
	const armSetTLS = 0xf0005
	id, older := architecture()
	f := []unix.SockFilter{
		load(callArchitecture), {Code: unix.BPF_JMP | unix.BPF_JEQ, K: id, Jt: 1}, deny,
		load(callNumber),
		when(unix.BPF_JEQ, armSetTLS, 1), allow,
		// C libraries manage without the calls added since Linux 5.1, such as io_uring and clone3.
		when(unix.BPF_JGE, unix.SYS_PIDFD_SEND_SIGNAL, 1), unknown,
		when(unix.BPF_JEQ, unix.SYS_CLONE, 4), load(firstArgument), when(unix.BPF_JSET, unix.CLONE_THREAD, 1), allow, deny,
		when(unix.BPF_JEQ, unix.SYS_PRLIMIT64, 4), load(firstArgument), when(unix.BPF_JEQ, 0, 1), allow, deny,
	}
	for _, call := range slices.Concat(denied, older) {
		f = append(f, when(unix.BPF_JEQ, call, 1), deny)
	}
	return append(f, allow)
}
