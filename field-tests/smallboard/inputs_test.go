//go:build field

package smallboard

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/node/api/wire"
)

// A burst is one costly input from many clients at once.
type burst struct {
	name    string
	clients int
	refusal string // what the node must answer; empty if it must accept the input
	send    func(ctx context.Context, client int) error
}

// run returns how many clients were not turned away as busy.
func (b burst) run(t *testing.T, ctx context.Context) int32 {
	var wg sync.WaitGroup
	var served atomic.Int32
	for i := range b.clients {
		wg.Go(func() {
			switch err := b.send(ctx, i); {
			case isBusy(err):
			case err == nil && b.refusal == "", err != nil && b.refusal != "" && strings.Contains(err.Error(), b.refusal):
				served.Add(1)
			default:
				t.Logf("%s: %.200v", b.name, err)
			}
		})
	}
	wg.Wait()
	return served.Load()
}

func TestLargestInputsDoNotKillTheNode(t *testing.T) {
	u := newUnit(t)
	if !u.capped {
		t.Fatal("it needs a control group: run it as root")
	}
	var played []burst
	play := func(bursts ...burst) {
		for _, b := range bursts {
			t.Run(b.name, func(t *testing.T) {
				measured := u.sample(50 * time.Millisecond)
				served := b.run(t, u.Step())
				if t.Logf("%d of %d answered as expected, peak %.0f MB", served, b.clients, slices.Max(measured())); served == 0 {
					t.Fail()
				}
			})
			m, err := u.alice.Send(u.Step(), "bob", "still here")
			u.Must(delivered(u.Step(), u.alice, m, err))
		}
		played = append(played, bursts...)
	}
	// Photos come first: while ten TAK clients catch up on the long texts, the largest are refused.
	play(u.mediaBursts()...)
	play(slices.Concat(u.messageBursts(), u.parserBursts(), u.takBursts(t))...)
	play(burst{"all together", len(played), "", func(ctx context.Context, i int) error {
		b := played[i]
		b.clients = (b.clients + 3) / 4
		b.run(t, ctx) // any may be refused now
		return nil
	}})
}

func (u *unit) mediaBursts() []burst {
	photo := func(size string, data []byte) func(context.Context, int) error {
		return func(ctx context.Context, _ int) error {
			_, err := u.photo(ctx, size, data)
			return err
		}
	}
	padded := func(data []byte, size int) []byte { return append(data, make([]byte, size-len(data))...) }
	return []burst{
		{"logins", 3, "", func(ctx context.Context, _ int) error { return u.login(ctx) }},
		{"50 megapixels", 2, "", photo("medium", u.jpeg(8160, 6120))},
		{"photo of 48 MiB", 2, "", photo("full", padded(u.jpeg(4000, 3000), 48<<20))},
		{"video of 80 MiB", 1, "", photo("full", padded(u.video("640x360", 10), 80<<20))},
		{"1080p", 1, "", photo("small", u.video("1920x1080", 10))},
		{"8K", 1, "MiB of memory", photo("medium", u.video("7680x4320", 3))},
	}
}

func (u *unit) messageBursts() []burst {
	compressible := fmt.Appendf(nil, "%x", random(1<<20))
	file, err := u.alice.SendFile(u.Step(), "bob", "log.txt", bytes.NewReader(compressible))
	u.Must(err)
	var long wire.Message
	for range 200 {
		long, err = u.alice.Send(u.Step(), "dave", strings.Repeat("<", 32<<10)) // six bytes each in JSON
		u.Must(err)
	}
	return []burst{
		{"uploads", 60, "", func(ctx context.Context, _ int) error {
			_, err := u.alice.SendFile(ctx, "bob", takclient.NewID(), bytes.NewReader(compressible))
			return err
		}},
		{"downloads", 100, "", func(ctx context.Context, _ int) error { return u.alice.File(ctx, file.ID, io.Discard) }},
		{"pages of long texts", 30, "", func(ctx context.Context, _ int) error {
			return u.alice.Do(ctx, "GET", "/v1/conversations/"+long.Conversation+"/messages?limit=200", nil, io.Discard)
		}},
	}
}

func (u *unit) parserBursts() []burst {
	operator := scenario.NewClient(u.board.Socket())
	list := func(file []byte) func(context.Context, int) error {
		return func(ctx context.Context, _ int) error {
			return operator.Do(ctx, "POST", "/v1/admin/list", map[string]any{"file": file}, nil)
		}
	}
	fields := map[string]int{}
	for i := range 24_000 {
		fields[fmt.Sprint(i)] = 0
	}
	mark := "<Placemark><description>" + strings.Repeat("x", 500) + "</description><LineString><coordinates>" +
		strings.Repeat("16.123456,48.123456,100 ", 40) + "</coordinates></LineString></Placemark>"
	kmz := u.zipOf("doc.kml", "<kml>"+strings.Repeat(mark, 5000)+"</kml>", 1)
	return []burst{
		{"JSON", 100, "unknown field", func(ctx context.Context, _ int) error { return u.alice.Do(ctx, "POST", "/v1/messages", fields, nil) }},
		{"CSV", 10, "", list([]byte("name,groups\nerin" + strings.Repeat(",", 180_000)))},
		{"nested workbook", 4, "xlsx", list(u.zipOf("xl/workbook.xml", strings.Repeat("<a>", 5<<20), 1))},
		{"map layer", 4, "", func(ctx context.Context, _ int) error {
			return u.alice.Do(ctx, "POST", fmt.Sprintf("/v1/maps/m%x.kmz", random(4)), bytes.NewReader(kmz), nil)
		}},
	}
}

func (u *unit) takBursts(t *testing.T) []burst {
	devices := u.devices(t, 5)
	var reporting sync.WaitGroup // silent devices are disconnected
	t.Cleanup(reporting.Wait)
	reporting.Go(func() {
		activity{"TAK positions", 10 * time.Second, func(context.Context) error {
			for _, d := range devices {
				_ = d.Position(48, 16) // a burst reports a lost connection
			}
			return nil
		}}.repeat(t, t.Context().Done())
	})
	share := func(data []byte) func(context.Context, int) error {
		return func(ctx context.Context, i int) error {
			_, err := devices[i].Share(ctx, "many.zip", data, "bob")
			return errors.Join(err, devices[i].Ping(ctx))
		}
	}
	wide := cot.Element{Name: "wide", Attrs: slices.Repeat([]cot.Attr{{Name: "a"}}, 200_000)}
	return []burst{
		{"package of 100,000 entries", 3, "", share(u.zipOf(strings.Repeat("n", 150), "", 100_000))},
		{"package of a million entries", 1, "400", share(u.zipOf("n", "", 1_000_000))},
		{"CoT of 1 MiB", len(devices), "", func(ctx context.Context, i int) error {
			return errors.Join(devices[i].Send(takclient.Event(takclient.NewID(), "a-f-G", "h-e", time.Minute, wide)), devices[i].Ping(ctx))
		}},
	}
}

func (u *unit) zipOf(name, content string, entries int) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for range entries {
		h := zip.FileHeader{Name: name}
		if content != "" {
			h.Method = zip.Deflate
		}
		w, _ := z.CreateHeader(&h) // a buffer does not fail
		io.WriteString(w, content)
	}
	u.Must(z.Close())
	return b.Bytes()
}
