package gossip

import (
	"bytes"
	"log"
	"log/slog"
	"sync"
	"time"
)

// memberlistLog makes memberlist's lines ours. All of them are Debug: what an
// operator should know of members is told by Changes.
//
// It also tells of what no key of ours opens, which means a wrong key or an
// attack, once a minute at most. The transport finds that before memberlist does.
type memberlistLog struct {
	log *slog.Logger
	now func() time.Time
	// foreign, where set, counts what no key opens for good.
	foreign *foreign
	// active is told of each line. A line is memberlist's only sign that it has begun to suspect a member.
	active activity

	mu       sync.Mutex
	unopened int
	told     time.Time
}

const tellEvery = time.Minute

func (l *memberlistLog) logger() *log.Logger { return log.New(l, "", 0) }

// Write implements io.Writer for one line.
func (l *memberlistLog) Write(line []byte) (int, error) {
	l.active.note()
	l.log.Debug(string(bytes.TrimPrefix(bytes.TrimSpace(line), []byte("memberlist: "))))
	return len(line), nil
}

func (l *memberlistLog) countUnopened() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unopened++
	if l.foreign != nil {
		l.foreign.note(l.now())
	}
	if now := l.now(); now.Sub(l.told) >= tellEvery {
		l.log.Warn("cannot decrypt gossip with this network's keys: another network on the same port, an old key, or an attack", "packets", l.unopened)
		l.told, l.unopened = now, 0
	}
}
