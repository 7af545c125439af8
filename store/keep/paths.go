package keep

import "sync"

// pathLocks orders this process's operations on each path. They share temporary names, and
// in the middle of a Write a file and its copy differ: a Read would then restore the old bytes.
var pathLocks = struct {
	sync.Mutex
	inUse map[string]*pathLock
}{inUse: map[string]*pathLock{}}

type pathLock struct {
	sync.Mutex
	callers int // that hold or await the lock; guarded by pathLocks
}

// lockPath waits until no other goroutine works on path, and returns the function that unlocks it.
func lockPath(path string) (unlock func()) {
	pathLocks.Lock()
	l := pathLocks.inUse[path]
	if l == nil {
		l = new(pathLock)
		pathLocks.inUse[path] = l
	}
	l.callers++
	pathLocks.Unlock()

	l.Lock()
	return func() {
		l.Unlock()
		pathLocks.Lock()
		defer pathLocks.Unlock()
		l.callers--
		if l.callers == 0 {
			delete(pathLocks.inUse, path)
		}
	}
}
