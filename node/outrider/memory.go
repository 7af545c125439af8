package main

import "golang.org/x/sys/unix"

// guardMemory keeps this process's passwords and unlocked keys out of core dumps, and out of
// reach of other programs of the same account. RLIMIT_CORE covers systems that write a core
// file; PR_SET_DUMPABLE also covers those that pipe it to a program (core(5)). Neither call can
// fail, since both only give up rights.
func guardMemory() {
	_ = unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{})
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
}
