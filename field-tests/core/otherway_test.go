package core

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// TestAFileEndsByAnotherWay: what the core has begun a stick ends, and the other way round.
// The second way brings what is missing and no more.
func TestAFileEndsByAnotherWay(t *testing.T) {
	const size, talk = 8 << 20, 128 << 10 // talk: proofs, messages and headers
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	u := newUnits(t, ctx)
	ports, err := scenario.FreePorts("127.0.0.1", 1)
	must(t, err)
	figures := fmt.Sprint("127.0.0.1:", ports[0])
	must(t, u.Bravo.Append(fmt.Sprintf("\n[metrics]\nlisten = %q\n", figures)))
	u.raise(t, ctx)
	stick := t.TempDir()
	carry := func(b *scenario.Box) {
		_, err := b.CLI(ctx, "", "carry", stick)
		must(t, err)
	}
	lacks := func(name string) (missing int64) {
		poll(t, ctx, "a part of "+name, func() (bool, error) {
			in, err := u.Bravo.API.Inbox(ctx)
			for _, m := range in {
				if f := m.File; f != nil && f.Name == name && f.Have > size/4 {
					missing = int64(f.Total - f.Have)
					return true, nil
				}
			}
			return false, err
		})
		return missing
	}
	send := func(name string, seed byte) []byte {
		file := noise(seed, size)
		_, err := u.Alpha.API.SendFile(ctx, "bob", name, bytes.NewReader(file))
		must(t, err)
		return file
	}

	u.BravoWay.Thin(1 << 20)
	file := send("by the core", 1)
	lacks("by the core")
	u.BravoWay.Cut()
	missing := lacks("by the core")
	carry(u.Alpha)
	before := received(t, figures)
	carry(u.Bravo)
	arrived(t, ctx, u.Bravo, "alice", 1, file)
	if gave := received(t, figures) - before; gave == 0 || gave > missing+talk {
		t.Errorf("the stick gave %d B for %d that were missing", gave, missing)
	}

	u.BravoWay.Drop() // with what was under way of the first
	stick = t.TempDir()
	carry(u.Bravo) // the receipt, so that the second file is alone on it
	carry(u.Alpha)
	file = send("by stick", 2)
	carry(u.Alpha)
	halve(t, stick, size)
	_, _ = u.Bravo.CLI(ctx, "", "carry", stick) // it tells of the damage
	missing = lacks("by stick")
	_, before, _ = u.BravoWay.Passed()
	u.BravoWay.Thin(0)
	u.BravoWay.Restore()
	arrived(t, ctx, u.Bravo, "alice", 2, file)
	if _, after, _ := u.BravoWay.Passed(); missing == 0 || after-before > missing+talk {
		t.Errorf("the core gave %d B for %d that were missing", after-before, missing)
	}
}

// received is how many bytes a node has read from its links.
func received(t *testing.T, figures string) (sum int64) {
	resp, err := http.Get("http://" + figures + "/metrics")
	must(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(t, err)
	for row := range strings.Lines(string(text)) {
		if strings.HasPrefix(row, "outrider_mesh_link_received_bytes_total") {
			n, err := strconv.ParseFloat(strings.Fields(row)[1], 64)
			must(t, err)
			sum += int64(n)
		}
	}
	return sum
}

// halve cuts the second half off the files that have a size or more.
func halve(t *testing.T, stick string, size int64) {
	must(t, filepath.WalkDir(stick, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil && info.Size() >= size {
			err = os.Truncate(path, size/2)
		}
		return err
	}))
}
