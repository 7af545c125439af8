package pictures

import (
	"sync/atomic"
	"time"
)

// recentFor is how long a copy stays in memory. A TAK client offers a picture to all its recipients at once.
const recentFor = time.Minute

// A Recent remembers the last reduced copy that was made for one user. The zero value is ready, and nil
// remembers nothing. It is safe for concurrent use.
type Recent struct{ last atomic.Pointer[madeCopy] }

// A madeCopy is a reduced copy, with what decided its form.
type madeCopy struct {
	contentID    string
	pictureBytes int64
	data         string
	maxBytes     int
	held         bool
}

func (r *Recent) put(c *madeCopy) {
	if r == nil || c.contentID == "" {
		return
	}
	r.last.Store(c)
	time.AfterFunc(recentFor, func() { r.last.CompareAndSwap(c, nil) })
}

func (r *Recent) get(contentID string) *madeCopy {
	if r == nil {
		return nil
	}
	if c := r.last.Load(); c != nil && c.contentID == contentID {
		return c
	}
	return nil
}
