package ptt

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

//go:embed ear.js
var ear string

// sentenceFrames is how many frames the microphone takes for its sentence.
var sentenceFrames int

func TestMain(m *testing.M) { os.Exit(netns.Main(func() int { return run(m) })) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "outrider-speech-")
	if err != nil {
		panic(err)
	}
	speech, err := spoken()
	file := filepath.Join(dir, "speech.wav")
	if err == nil {
		err = os.WriteFile(file, speech.wav(), 0o600)
	}
	code := 1
	if err != nil {
		fmt.Println(err)
	} else {
		sentenceFrames = len(speech) * 1000 / 60 / rate
		rig.Options.Flags = map[string]any{"use-fake-device-for-media-stream": true, "use-fake-ui-for-media-stream": true, "use-file-for-fake-audio-capture": file + "%noloop"}
		code = rig.Run(m)
	}
	os.RemoveAll(dir)
	return code
}

// A radio is a person's page with a net on.
type radio struct {
	rig.Screen
	who rig.Person
}

// group makes a group of the first person and the others, and waits until each has it.
func group(title string, all ...rig.Person) {
	args := []string{"group", "create", title}
	for _, p := range all[1:] {
		args = append(args, p.User)
	}
	all[0].Run(args...)
	all[0].Run("send", "group:"+title, "radio check")
	for _, p := range all[1:] {
		p.Until("radio check", "inbox", "list", "group:"+title)
	}
}

func phone(p rig.Person) radio {
	p.TB.Helper()
	return radio{p.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true, Script: ear + browser.Devices}), p}
}

func (r radio) open(title string) {
	r.TB.Helper()
	r.Must(r.Go("#/chats"))
	r.Tap("#chat-list a.row", title)
	r.Shows("#chat h1", title)
	r.Must(r.WaitKept())
}

func (r radio) listen(title string) radio {
	r.TB.Helper()
	r.open(title)
	r.Must(r.Click("#net-key"))
	r.Shows("#net-talk", "")
	return r
}

func (r radio) says(words string) {
	r.TB.Helper()
	r.Shows("#net-state", words)
}

// said is says for the result of a press, which is shown for a few seconds only.
// It finds all that was shown since forget, without the marks that isolate names.
func (r radio) said(words string) {
	r.TB.Helper()
	r.says("")
	r.until(fmt.Sprintf(`[...ear.states].join().replace(/[\u2068\u2069]/g, '').includes(%q)`, words))
}

func (r radio) until(what string) {
	r.TB.Helper()
	r.Must(r.Wait(r.who.User+"'s "+what, what))
}

func forget(all ...radio) {
	for _, r := range all {
		rig.Eval[bool](r.Screen, `ear.forget()`)
	}
}

// hold takes what a key's press has returned. Its result speaks the sentence to its end, and lets go.
func (r radio) hold(lift func() error, err error) (finish func()) {
	r.TB.Helper()
	r.Must(err)
	return func() {
		r.TB.Helper()
		r.spoke(sentenceFrames)
		r.Must(lift())
		r.until(`ear.flushed`)
	}
}

func (r radio) press() (finish func()) {
	r.TB.Helper()
	return r.hold(r.HoldFinger("#net-talk"))
}

func (r radio) spoke(frames int) {
	r.TB.Helper()
	r.until(fmt.Sprint(`ear.frames.length >= `, frames))
}

type heard struct {
	Frames int
	Gain   float64
	Raw    []byte
}

// hears waits until the page has played what the speakers have said since they last
// forgot: every word, none twice, and frame for frame.
func (r radio) hears(speakers ...radio) []heard {
	r.TB.Helper()
	var want, got []int
	sum := 0
	for _, s := range speakers {
		want = append(want, rig.Eval[int](s.Screen, `ear.frames.length`))
		sum += want[len(want)-1]
	}
	r.until(fmt.Sprint(`ear.spans.length >= `, sum, ` && !document.querySelector('[data-state="other"], [data-state="alert"]')`))
	all := rig.Eval[[]heard](r.Screen, `ear.heard()`)
	for _, h := range all {
		got = append(got, h.Frames)
		understood(r.TB, r.who.User, soundOf(h.Raw))
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		r.TB.Errorf("%s has played %v frames of %v", r.who.User, got, want)
	}
	return all
}

func understood(tb testing.TB, who string, s sound) {
	tb.Helper()
	if got, want := recognise(s), strings.Join(sentence, " "); got != want {
		tb.Errorf("%s has heard %q, not %q", who, got, want)
	}
}

// notes lists the voice notes in a group.
func notes(p rig.Person, title string) []wire.Message {
	p.TB.Helper()
	var list wire.Messages
	rig.Must(p.TB, json.Unmarshal([]byte(p.Run("--json", "--rooms", "inbox", "list", "group:"+title)), &list))
	return slices.DeleteFunc(list.Messages, func(m wire.Message) bool { return m.File == nil })
}

// hasNotes waits for so many whole voice notes, and returns them.
func hasNotes(p rig.Person, title string, n int) (list []wire.Message) {
	p.TB.Helper()
	p.Poll("voice notes", func() (bool, error) {
		list = notes(p, title)
		return len(list) >= n && !slices.ContainsFunc(list, func(m wire.Message) bool { return !m.File.Complete }), nil
	})
	if len(list) != n {
		p.TB.Fatalf("%s has %d voice notes, not %d", p.User, len(list), n)
	}
	return list
}

func clientOf(p rig.Person) *scenario.Client {
	p.TB.Helper()
	c := scenario.NewClient(p.Socket())
	c.ShowRooms()
	_, err := c.Login(p.Ctx, p.User, scenario.UserPassword)
	rig.Must(p.TB, err)
	return c
}

func fileOf(p rig.Person, m wire.Message) []byte {
	p.TB.Helper()
	var data bytes.Buffer
	rig.Must(p.TB, clientOf(p).File(p.Ctx, m.ID, &data))
	return data.Bytes()
}
