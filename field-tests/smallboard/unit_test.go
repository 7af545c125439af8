//go:build field

package smallboard

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/bench"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/media"
	"outrider/media/agree"
	"outrider/media/rtc/rtctest"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	defer bench.Clean()
	m.Run()
}

// A unit is the capped board with alice and dave, and its peer with bob.
type unit struct {
	*scenario.Rig
	board, peer      *scenario.Box
	alice, bob, dave *scenario.Client
	capped           bool
	ports            []int // of the board: TAK stream, TAK files, calls
}

func newUnit(t *testing.T) *unit {
	wrap := newGroup(t)
	u := &unit{Rig: scenario.NewRig(t).Patient(5 * time.Minute), capped: wrap != nil}
	t.Logf("in a control group of %d MB: %v", capMB, u.capped)
	bin := bench.Binary(t)
	u.board, u.peer, u.ports = u.Blank("board", bin, "127.0.0.1"), u.Blank("peer", bin, "127.0.0.1"), u.Ports(3)
	u.Prepare(u.board, fmt.Sprintf("[atak]\nenabled = true\nlisten = %q\nlisten_https = %q\n[calls]\nlisten = %q\n", u.addr(0), u.addr(1), u.addr(2)))
	u.Prepare(u.peer, "")
	u.Found(u.board, "eagle", "alice")
	u.Must(u.board.HostUser(u.Step(), "dave"))
	u.Join(u.board, u.peer, "bob")
	if u.capped { // pages of the program count for the group that reads them first
		u.board.Bin = filepath.Join(u.Dir, "outrider")
		u.Must(exec.Command(wrap[0], slices.Concat(wrap[1:], []string{"install", bin, u.board.Bin})...).Run())
	}
	u.board.Wrap = wrap
	u.Start(u.board, "alice")
	u.board.Wrap = nil // commands run outside
	u.Start(u.peer, "bob")
	u.alice, u.bob, u.dave = u.board.API, u.peer.API, scenario.NewClient(u.board.Socket())
	_, err := u.dave.Login(u.Step(), "dave", scenario.UserPassword)
	u.Must(err)
	for _, c := range []*scenario.Client{u.alice, u.bob} {
		u.Await("everybody's keys", func() (bool, error) {
			users, err := c.Users(t.Context())
			return len(users) == 3 && !slices.ContainsFunc(users, func(u scenario.User) bool { return !u.HasKeys }), err
		})
	}
	return u
}

func (u *unit) addr(i int) string { return fmt.Sprint("127.0.0.1:", u.ports[i]) }

func (u *unit) login(ctx context.Context) error {
	c := scenario.NewClient(u.board.Socket())
	if _, err := c.Login(ctx, "dave", scenario.UserPassword); err != nil {
		return err
	}
	return c.Do(ctx, "DELETE", "/v1/session", nil, nil)
}

func (u *unit) photo(ctx context.Context, size string, data []byte) (wire.Message, error) {
	var sent wire.SentPhoto
	err := u.alice.Do(ctx, "POST", "/v1/photos?to=bob&name=taken&size="+size, bytes.NewReader(data), &sent)
	return sent.Message, err
}

// devices connects n TAK clients of each of the board's users.
func (u *unit) devices(t *testing.T, n int) (all []*takclient.Client) {
	for _, user := range []string{"alice", "dave"} {
		file := filepath.Join(t.TempDir(), "client.zip")
		_, err := u.board.CLI(u.Step(), scenario.UserPassword+"\n", "atak", "enroll", user, "--to", file, "--address", "127.0.0.1", "--password-file", "-")
		u.Must(err)
		pkg, err := os.ReadFile(file)
		u.Must(err)
		id, err := takclient.Import(pkg)
		u.Must(err)
		for i := range n {
			name := fmt.Sprint(user, i)
			c, err := takclient.Dial(u.Step(), takclient.Options{Identity: id, Stream: u.addr(0), HTTPS: u.addr(1), UID: "ANDROID-" + name, Callsign: name, Proto: i%2 == 1})
			u.Must(err)
			t.Cleanup(c.Close)
			all = append(all, c)
		}
	}
	return all
}

// call connects alice with dave. Their frames are not encrypted, which a node cannot tell.
func (u *unit) call(t *testing.T) (ends []*rtctest.Client) {
	id, ctx, text := agree.Call(random(len(agree.Call{}))), u.Step(), base64.RawURLEncoding.EncodeToString
	hers, err1 := agree.NewKey()
	his, err2 := agree.NewKey()
	u.Must(errors.Join(err1, err2))
	step := func(c *scenario.Client, name string, body, out any) {
		u.Await("the call's "+name, func() (bool, error) {
			err := c.Do(ctx, "POST", "/v1/calls/"+media.CallID(id).String()+"/"+name, body, out)
			return err == nil, err
		})
	}
	commit := agree.Commit(id, hers.Public())
	u.Must(u.alice.Do(ctx, "POST", "/v1/calls", wire.NewCall{To: "dave", ID: media.CallID(id).String(), Commit: text(commit[:])}, nil))
	step(u.dave, "answer", wire.CallAnswer{Key: text(his.Public())}, nil)
	step(u.alice, "key", map[string]string{"key": text(hers.Public())}, nil)
	for _, c := range []*scenario.Client{u.alice, u.dave} {
		end, err := rtctest.New(rtctest.Options{})
		u.Must(err)
		t.Cleanup(func() { end.Close() })
		offer, err := end.Offer()
		u.Must(err)
		var answer struct{ SDP string }
		step(c, "media", map[string]string{"sdp": offer}, &answer)
		u.Must(end.Accept(ctx, answer.SDP))
		ends = append(ends, end)
	}
	return ends
}

func random(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func (u *unit) jpeg(w, h int) []byte {
	var b bytes.Buffer
	u.Must(jpeg.Encode(&b, image.NewYCbCr(image.Rect(0, 0, w, h), image.YCbCrSubsampleRatio420), nil))
	return b.Bytes()
}

func (u *unit) video(size string, frames int) []byte {
	file := filepath.Join(u.Dir, size+".mp4")
	u.Must(exec.Command("ffmpeg", append(strings.Fields(fmt.Sprintf("-f lavfi -i testsrc2=d=1:r=%d:s=%s -c:v libx264 -preset ultrafast", frames, size)), file)...).Run())
	data, err := os.ReadFile(file)
	u.Must(err)
	return data
}

func isBusy(err error) bool {
	e, ok := errors.AsType[*wire.Error](err)
	return ok && e.Code == "busy"
}
