package main

import (
	"fmt"
	"io"
	"strings"
	"sync"
)

// recentEvents is how many events are kept to explain a failure.
const recentEvents = 12

// A narrator prints the demo's story. As an io.Writer it takes the tour's events, one per call,
// and prints them only if verbose is set. It is safe for concurrent use.
type narrator struct {
	out     io.Writer
	verbose bool

	mu     sync.Mutex
	recent []string // oldest first
}

func (n *narrator) Write(event []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.verbose {
		return n.out.Write(event)
	}
	n.recent = append(n.recent, string(event))
	n.recent = n.recent[max(0, len(n.recent)-recentEvents):]
	return len(event), nil
}

func (n *narrator) say(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fmt.Fprintf(n.out, format+"\n", args...)
}

// result prints what a completed step has shown.
func (n *narrator) result(st step) {
	title := st.title
	for line := range strings.SplitSeq(st.result, "\n") {
		n.say("  %-11s %s", title, line)
		title = ""
	}
}

// printRecent prints the last events that were held back.
func (n *narrator) printRecent() {
	n.mu.Lock()
	defer n.mu.Unlock()
	fmt.Fprint(n.out, "\nThe tour failed after these events. To see all: make run DEMO=-v\n", strings.Join(n.recent, ""))
}
