package coresync

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/wake"
	"outrider/store/keep"
)

// Metering limits what crosses a link that is paid by the byte. FLASH, keys, certificates,
// revocations and policies always cross. The zero value limits nothing.
type Metering struct {
	Minimum    bundle.Precedence // in both directions
	DailyBytes int64             // both directions together, for each day in UTC; 0: no limit
	File       string            // keeps the day's count over a restart; may be empty
}

const (
	meterSave   = time.Minute
	meteredPing = 30 * time.Second // an idle link must not use up the budget
)

type usage struct {
	Day   string `json:"day"`
	Bytes int64  `json:"bytes"`
}

// A meter counts the bytes of the TLS connections to the core.
type meter struct {
	Metering

	total, lookups atomic.Int64 // since the start: see Status
	condition      *wake.Signal // notified when the budget is spent or renewed; may be nil

	mu   sync.Mutex
	used usage
}

func newMeter(c Metering) *meter {
	m := &meter{Metering: c}
	if raw, err := os.ReadFile(c.File); err != nil || json.Unmarshal(raw, &m.used) != nil || m.used.Bytes < 0 {
		m.used = usage{}
	}
	return m
}

// add counts bytes and returns the day's usage.
func (m *meter) add(n int) usage {
	m.total.Add(int64(n))
	day := time.Now().UTC().Format(time.DateOnly)
	m.mu.Lock()
	defer m.mu.Unlock()
	wasSpent := m.used.Bytes >= m.DailyBytes
	if m.used.Day != day {
		m.used = usage{Day: day}
	}
	m.used.Bytes += int64(n)
	if isSpent := m.used.Bytes >= m.DailyBytes; isSpent != wasSpent {
		m.condition.Notify()
	}
	return m.used
}

func (m *meter) spent() bool { return m.DailyBytes > 0 && m.add(0).Bytes >= m.DailyBytes }

// fit reduces a window to what is left of the budget, so that a fast link does not overshoot it.
func (m *meter) fit(window int) int {
	if m.DailyBytes == 0 {
		return window
	}
	return int(min(int64(window), max(m.DailyBytes-m.add(0).Bytes, pieceSize)))
}

// minimum is the lowest precedence that crosses now.
func (m *meter) minimum() bundle.Precedence {
	if m.spent() {
		return bundle.Flash
	}
	return m.Minimum
}

// await returns when there is budget left.
func (m *meter) await(ctx context.Context) error {
	for m.spent() && pause(ctx, context.Background(), meterSave) {
	}
	return ctx.Err()
}

// run saves the count until ctx ends, and once more then. It also renews the budget at midnight.
func (m *meter) run(ctx context.Context, failed func(error)) {
	for saved, more := (usage{}), m.DailyBytes > 0 && m.File != ""; more; {
		midnight := time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)
		more = pause(ctx, context.Background(), min(meterSave, time.Until(midnight)))
		if now := m.add(0); now != saved {
			raw, _ := json.Marshal(now) // a string and a number
			if err := replaceFile(m.File, raw); err != nil {
				failed(err)
			}
			saved = now
		}
	}
}

func replaceFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return keep.Replace(path, data)
}
