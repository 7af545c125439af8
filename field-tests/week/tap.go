package week

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync"

	traces "outrider/node/report"
)

// Sensitive values that the test feeds to the nodes and then searches for in their logs. Every
// user has the surname. labelInfix is part of each message's label, which appears in texts,
// file names and notes of positions.
const (
	surname    = "Lindqvist-Mora"
	labelInfix = " of week "
	fillerText = "The bridge is open"
	latitude   = 48.137154
	longitude  = 11.576124
	address    = "192.0.2.1"
)

// forbiddenInLogs are the strings that no log line may contain.
var forbiddenInLogs = [][]byte{
	[]byte(surname), []byte(labelInfix), []byte(fillerText), []byte("48.137"), []byte("11.576"), []byte("32U PU"), []byte("32UPU"),
	[]byte(adminPassword), []byte(userPassword),
}

// A logChecker receives every log line of the nodes, at all levels, and records those that leak
// a sensitive value. An IP address may be logged, but the redactor for diagnostic reports must
// remove it.
type logChecker struct {
	mu        sync.Mutex
	lines     int
	addresses int // lines that contain the IP address
	report    traces.Redactor
	leaks     []string
}

// handler returns a log handler configured like that of `outrider up`, which writes to t.
func (t *logChecker) handler() slog.Handler {
	return slog.NewTextHandler(t, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: traces.Quiet})
}

// Write implements io.Writer. Each call must pass one line.
func (t *logChecker) Write(line []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines++
	afterTime := line[max(0, bytes.Index(line, []byte(" level="))):] // its seconds can equal a coordinate
	for _, p := range forbiddenInLogs {
		if bytes.Contains(afterTime, p) {
			t.leak("the log has %q: %s", p, line)
		}
	}
	if bytes.Contains(line, []byte(address)) {
		t.addresses++
		if out := t.report.Log(line); bytes.Contains(out, []byte(address)) {
			t.leak("a report has an address: %s", out)
		}
	}
	return len(line), nil
}

func (t *logChecker) leak(format string, args ...any) {
	if len(t.leaks) < 20 {
		t.leaks = append(t.leaks, fmt.Sprintf(format, args...))
	}
}
