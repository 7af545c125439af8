//go:build field

package smallboard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/atak/datapkg"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/field-tests/wait"
	"outrider/media/rtc/rtctest"
	"outrider/node/api/wire"
)

// An activity is repeated. All periods divide two minutes, so that the large ones coincide.
type activity struct {
	name  string
	every time.Duration
	do    func(context.Context) error
}

func TestMixedLoadKeepsMemoryFlat(t *testing.T) {
	length, err := time.ParseDuration(cmp.Or(os.Getenv("BOARD_LOAD"), "1h"))
	if err != nil {
		t.Fatal(err)
	}
	u := newUnit(t)
	activities := append(u.chatting(), takActivities(u.devices(t, 2))...)
	ends := u.call(t)
	running, stop := context.WithTimeout(t.Context(), length)
	defer stop()
	var wg sync.WaitGroup
	for _, end := range ends {
		wg.Go(func() { end.Talk(t.Context(), func() []byte { return make([]byte, 80) }) })
		activities = append(activities, hearing(end))
	}
	t.Cleanup(wg.Wait)
	var load sync.WaitGroup
	for _, a := range activities {
		load.Go(func() { a.repeat(t, running.Done()) })
	}
	var medians []float64
	for part := range 12 {
		measured := u.sample(250 * time.Millisecond)
		select {
		case <-time.After(length / 12):
		case <-u.board.Exited():
			stop()
			load.Wait()
			t.Fatalf("the node has ended, at %.0f MB", slices.Max(measured()))
		}
		all := slices.Sorted(slices.Values(measured()))
		medians = append(medians, all[len(all)/2])
		t.Logf("%v: lowest %.1f, median %.1f, peak %.1f MB", length/12*time.Duration(part+1), all[0], medians[part], slices.Max(all))
		if slices.Max(all) > capMB {
			t.Error("that is above the cap")
		}
	}
	load.Wait()
	// The first third fills the caches. A short run is not long enough for that.
	if middle, last := mean(medians[4:8]), mean(medians[8:]); length >= 30*time.Minute && last > 1.15*middle {
		t.Errorf("memory grew from %.1f MB in the second third to %.1f in the last", middle, last)
	}
}

func mean(all []float64) (m float64) {
	for _, v := range all {
		m += v / float64(len(all))
	}
	return m
}

func (a activity) repeat(t *testing.T, stop <-chan struct{}) {
	done, busy := 0, 0
	for tick := time.Tick(a.every); ; {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		err := a.do(ctx)
		switch cancel(); {
		case isBusy(err):
			busy++
		case err != nil:
			t.Errorf("%s, after %d times: %v", a.name, done, err)
			return
		default:
			done++
		}
		select {
		case <-tick:
		case <-stop:
			if t.Logf("%s: %d times, and %d refused as busy", a.name, done, busy); busy > done {
				t.Errorf("%s was mostly refused", a.name)
			}
			return
		}
	}
}

// delivered waits for the receipt of a message, unless sending it has failed.
func delivered(ctx context.Context, from *scenario.Client, m wire.Message, sendErr error) error {
	if sendErr != nil {
		return sendErr
	}
	return wait.Poll(ctx, "a receipt", func() (bool, error) {
		now, err := from.Message(ctx, m.ID)
		return now.State == "delivered", err
	})
}

// download reads a file that has arrived lately.
func download(ctx context.Context, c *scenario.Client, name string, w io.Writer) error {
	var list struct{ Conversations []struct{ ID string } }
	err := c.Do(ctx, "GET", "/v1/conversations", nil, &list)
	for _, conversation := range list.Conversations {
		var page wire.Window
		err = errors.Join(err, c.Do(ctx, "GET", "/v1/conversations/"+conversation.ID+"/messages?limit=200", nil, &page))
		for _, m := range page.Messages {
			if m.File != nil && m.File.Name == name {
				return c.File(ctx, m.ID, w)
			}
		}
	}
	return cmp.Or(err, errors.New("the file is not listed"))
}

func (u *unit) chatting() []activity {
	text := func(from *scenario.Client, name string) activity {
		return activity{"text to " + name, 2 * time.Second, func(ctx context.Context) error {
			m, err := from.Send(ctx, name, fmt.Sprintf("checkpoint %x is clear", random(30)))
			return delivered(ctx, from, m, err)
		}}
	}
	file := func(from, to *scenario.Client, name string) activity {
		return activity{"file to " + name, time.Minute, func(ctx context.Context) error {
			data := random(4 << 20)
			m, err := from.SendFile(ctx, name, takclient.NewID(), bytes.NewReader(data))
			var got bytes.Buffer
			if err = delivered(ctx, from, m, err); err == nil {
				err = download(ctx, to, m.File.Name, &got)
			}
			if err == nil && !bytes.Equal(got.Bytes(), data) {
				return errors.New("another file has arrived")
			}
			return err
		}}
	}
	photo := func(name string, every time.Duration, data []byte) activity {
		return activity{name, every, func(ctx context.Context) error {
			m, err := u.photo(ctx, "small", data)
			return delivered(ctx, u.alice, m, err)
		}}
	}
	return []activity{
		text(u.alice, "bob"), text(u.bob, "alice"), file(u.alice, u.bob, "bob"), file(u.bob, u.alice, "alice"),
		photo("photo of 12 megapixels", 40*time.Second, u.jpeg(4000, 3000)), photo("photo of 48 megapixels", 2*time.Minute, u.jpeg(8000, 6000)),
		photo("video", 2*time.Minute, u.video("1280x720", 10)), {"login", time.Minute, u.login},
	}
}

func takActivities(devices []*takclient.Client) []activity {
	lat := 48.0
	return []activity{
		{"TAK positions", 2 * time.Second, func(ctx context.Context) (err error) {
			lat += 0.0001
			for _, d := range devices {
				err = errors.Join(err, d.Position(lat, 16), d.Ping(ctx))
			}
			return err
		}},
		{"TAK package", 2 * time.Minute, func(ctx context.Context) error {
			var b bytes.Buffer
			err := datapkg.Make(&b, datapkg.Manifest{UID: takclient.NewID(), Name: "overlay"}, []datapkg.File{{Path: "overlay.bin", Data: random(500_000)}})
			hash, shareErr := devices[0].Share(ctx, "overlay.zip", b.Bytes(), "dave")
			if err = errors.Join(err, shareErr); err != nil {
				return err
			}
			daves := devices[len(devices)-1]
			offer, err := daves.Wait(ctx, "the offer", func(e takclient.Received) bool { return e.Find("fileshare").Attr("sha256") == hash })
			if err == nil {
				_, err = daves.Fetch(ctx, offer)
			}
			return err
		}},
	}
}

func hearing(end *rtctest.Client) activity {
	return activity{"hearing the call", 20 * time.Second, func(ctx context.Context) error {
		before := end.Counts().Received
		return wait.Poll(ctx, "speech", func() (bool, error) { return end.Counts().Received > before, nil })
	}}
}
