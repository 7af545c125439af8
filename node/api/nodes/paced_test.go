package nodes

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

type deadlines struct {
	http.ResponseWriter
	read, write time.Time
}

func (d *deadlines) SetReadDeadline(at time.Time) error  { d.read = at; return nil }
func (d *deadlines) SetWriteDeadline(at time.Time) error { d.write = at; return nil }

func TestAnUploadLeavesTimeForPacking(t *testing.T) {
	w, packed := new(deadlines), time.Now().Add(10*time.Minute)
	_, err := io.ReadAll(deadlineReader{strings.NewReader("binary"), http.NewResponseController(w), time.Second})
	if err != nil || w.read.Before(packed) || w.write.Before(packed) {
		t.Error(err, w.read, w.write)
	}
}
