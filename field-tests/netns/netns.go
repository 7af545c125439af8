// Package netns runs real programs in network namespaces joined by emulated links, for
// black-box tests of networking.
//
// A test package calls Main from TestMain. The test binary then runs in its own namespaces
// (network, mounts, processes, and users if it is not root). The kernel therefore removes all
// nodes, interfaces, mounts and processes when the test ends, even after a panic or a kill.
//
// Build creates one network namespace for each node of a linkemu.Scenario and joins them. A
// test can then cut and restore links by name, capture frames to pcap files, and start, kill
// and wait for programs in a node.
//
// It needs Linux, /dev/net/tun, and root or unprivileged user namespaces.
package netns

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"outrider/field-tests/tier"
)

// insideEnv marks the process that runs inside the namespaces.
const insideEnv = "OUTRIDER_NETNS_INSIDE"

// Main calls run inside fresh namespaces and returns its exit code. Under a plain `go test` it
// skips the package.
//
//	func TestMain(m *testing.M) { os.Exit(netns.Main(m.Run)) }
func Main(run func() int) int {
	if tier.SkipPackage() {
		return 0
	}
	if os.Getenv(insideEnv) == "1" {
		if err := initNamespaces(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return run()
	}
	code, err := reexec()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// reexec starts this program again inside new namespaces and waits for it.
func reexec() (int, error) {
	runtime.LockOSThread() // the child dies with this thread (Pdeathsig)
	defer runtime.UnlockOSThread()
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0] = os.Args[0]
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	attr := &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	if os.Geteuid() != 0 {
		attr.Cloneflags |= unix.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Geteuid(), Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getegid(), Size: 1}}
	}
	cmd.SysProcAttr = attr
	if err := cmd.Start(); err != nil {
		return 1, fmt.Errorf("netns: make namespaces: %w (run as root, or allow unprivileged user namespaces)", err)
	}
	// Forward signals to the test process; SIGQUIT makes it print its stacks.
	sigs := make(chan os.Signal, 8)
	signal.Notify(sigs, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGHUP)
	go func() {
		for s := range sigs {
			_ = cmd.Process.Signal(s) // it may have ended
		}
	}()
	err := cmd.Wait()
	signal.Stop(sigs)
	close(sigs)
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		if exit.ExitCode() >= 0 {
			return exit.ExitCode(), nil
		}
		return 1, fmt.Errorf("netns: the test ended: %v", exit)
	}
	return 0, err
}

// initNamespaces prepares the new namespaces: it makes mounts private, mounts a /proc for the
// new PID namespace, and brings loopback up.
func initNamespaces() error {
	if err := os.Unsetenv(insideEnv); err != nil {
		return fmt.Errorf("netns: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("netns: make mounts private: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("netns: mount /proc: %w", err)
	}
	return loopbackUp()
}

// loopbackUp brings lo up in the calling thread's namespace.
func loopbackUp() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("netns: loopback: %w", err)
	}
	defer unix.Close(fd)
	req, err := unix.NewIfreq("lo")
	if err == nil {
		req.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK | unix.IFF_RUNNING)
		err = unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, req)
	}
	if err != nil {
		return fmt.Errorf("netns: loopback: %w", err)
	}
	return nil
}

// A namespace is a network namespace held open by a file.
type namespace struct{ f *os.File }

// newNamespace creates a network namespace with loopback up. IPv6 is off, because its neighbour
// discovery would add frames that no program sent.
func newNamespace() (*namespace, error) {
	var ns *namespace
	err := onOwnThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("netns: new network namespace: %w", err)
		}
		f, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			return fmt.Errorf("netns: %w", err)
		}
		ns = &namespace{f}
		for _, key := range []string{"all", "default"} {
			if err := sysctl("net/ipv6/conf/"+key+"/disable_ipv6", "1"); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
		return loopbackUp()
	})
	if err != nil && ns != nil {
		err = errors.Join(err, ns.f.Close())
	}
	return ns, err
}

func sysctl(key, value string) error {
	if err := os.WriteFile("/proc/sys/"+key, []byte(value), 0o644); err != nil {
		return fmt.Errorf("netns: sysctl: %w", err)
	}
	return nil
}

// do runs f on a thread inside the namespace. Sockets and processes that f creates belong to
// the namespace; those created by goroutines that f starts do not.
func (ns *namespace) do(f func() error) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(ns.f.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("netns: enter: %w", err)
		}
		return f()
	})
}

// onOwnThread runs f on a locked OS thread, and then returns the thread to its original network
// namespace. Letting the thread exit instead would kill every process that any test has started
// on it with Pdeathsig.
func onOwnThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		home, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			runtime.UnlockOSThread()
			done <- fmt.Errorf("netns: %w", err)
			return
		}
		err = f()
		back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET)
		home.Close()
		if back != nil {
			done <- errors.Join(err, fmt.Errorf("netns: leave: %w", back))
			return // locked, so that the runtime ends the thread
		}
		runtime.UnlockOSThread()
		done <- err
	}()
	return <-done
}
