package archivecmd

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"outrider/node/internal/base/space"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
)

func TestAnExportAsksTheDiskBudget(t *testing.T) {
	x := &exporter{}
	x.Dir, x.all, x.format = t.TempDir(), true, "eml"
	r := compliance.Record{MsgType: compliance.TypeText, MessageID: "1", Sender: "alice", VGroupID: "g", Message: "hello"}
	r.SetTime(time.Unix(1e9, 0))
	line, err := r.Encode()
	if err == nil {
		err = os.WriteFile(filepath.Join(x.Dir, "receivedMessages.log"), bytes.Repeat(append(bytes.TrimSpace(line), '\n'), 100), 0o600)
	}
	if err == nil {
		x.cast, err = inquiry.ReadCast(x.Options, x.each)
	}
	if err != nil {
		t.Fatal(err)
	}
	for left, want := range map[int64]error{400_000: syscall.ENOSPC, 1_000_000: nil} {
		if err := x.fits(space.Budget{Free: func() (int64, error) { return space.Reserve + left, nil }}); !errors.Is(err, want) {
			t.Errorf("100 mails with %d bytes left: %v, want %v", left, err, want)
		}
	}
}
