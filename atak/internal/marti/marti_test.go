package marti

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
)

var update = flag.Bool("update", false, "rewrite the list of calls in the handbook")

func TestHandbookListsTheCalls(t *testing.T) {
	const file, heading = "../../../node/handbook/takapi.md", "\n## List of calls\n\n"
	var want strings.Builder
	for _, c := range Calls {
		fmt.Fprintf(&want, "- `%s`", c.Pattern)
		for _, part := range [][2]string{{"Applied", c.Applied}, {"No effect", c.NoEffect}, {"Refused", c.Refused}} {
			if names := strings.Fields(regexp.MustCompile(`=\S+`).ReplaceAllString(part[1], "")); len(names) > 0 {
				fmt.Fprintf(&want, " %s: %s.", part[0], strings.Join(names, ", "))
			}
		}
		want.WriteString("\n")
	}
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text, got, _ := strings.Cut(string(page), heading)
	if *update {
		if err := os.WriteFile(file, []byte(text+heading+want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want.String() {
		t.Errorf("%s is out of date: run .ci/test -run %s ./atak/internal/marti -update", file, t.Name())
	}
}

// No parameter is dropped, and a request that names only rooms never gets the audience Everybody.
func FuzzQuery(f *testing.F) {
	for _, seed := range []string{"group=Red;x&GROUPS=%zz", "group=Red,A,B&group=A,B", "name=(&keywords=a,b&latitude=NaN", "page=9223372036854775807&limit=2"} {
		f.Add(seed)
	}
	groups := []Group{{In: "0", Name: Everybody}, {In: "1", Name: "Red"}, {In: "2", Name: "A,B"}}
	f.Fuzz(func(t *testing.T, raw string) {
		q := ParseQuery(raw)
		if got, want := len(slices.Concat(slices.Collect(maps.Values(q))...)), strings.Count(raw, "&")+1; got != want {
			t.Errorf("got %d values, want %d", got, want)
		}
		named := strings.Join(q.Groups(), " ")
		if got, _ := Audience(groups, q.Groups()); slices.Contains(got, groups[0]) && named != "" && !strings.Contains(named, Everybody) {
			t.Errorf("got audience %v, want only %q", got, named)
		}
		for _, c := range Calls {
			_ = Check(c.Pattern, q)
		}
		Page(q, groups)
		meta, err := MetaOf(q, time.Unix(1, 0))
		if _, encodeErr := json.Marshal(File{Meta: meta}.Resource()); err == nil && encodeErr != nil {
			t.Errorf("accepted metadata does not encode: %v", encodeErr)
		}
		_, _ = Search([]File{{Meta: Meta{Words: raw}}}, q)
	})
}

func FuzzAttachments(f *testing.F) {
	f.Add(`["` + strings.Repeat("aB", 32) + `","../x"]`)
	f.Fuzz(func(t *testing.T, list string) {
		for i, hash := range Attachments(&cot.Event{Detail: []cot.Element{cot.E("attachment_list", "hashes", list)}}) {
			if i >= maxAttachments || len(hash) != 64 || strings.Trim(hash, "0123456789abcdef") != "" {
				t.Errorf("got %q at %d, want at most %d hashes", hash, i, maxAttachments)
			}
		}
	})
}

func TestVideoAddressesSurviveXML(t *testing.T) {
	for _, want := range []string{"rtsp://user:p%40ss@10.0.0.9:554/a%20b?tcp", "rtsp://[fd00::1]:8554/gate", "udp://:1234", "srt://cam.test:9000?streamid=x", "https://cam.test/a.m3u8"} {
		b, _ := VideosXML([]Video{{UID: "v", Feeds: []Feed{{URL: want}}}})
		got, err := ParseVideosXML(b)
		if err = cmp.Or(err, CheckVideos(got)); err != nil || got[0].Feeds[0].URL != want {
			t.Errorf("got %v (%v), want %s", got, err, want)
		}
	}
}

func FuzzVideos(f *testing.F) {
	f.Add([]byte(`<videoConnections><feed><uid>v</uid><protocol>raw</protocol><address>rtsp://a:b@c:1/d</address><port/></feed></videoConnections>`))
	f.Fuzz(func(t *testing.T, body []byte) {
		videos, err := ParseVideosXML(body)
		if err != nil || CheckVideos(videos) != nil {
			return
		}
		b, _ := VideosXML(videos)
		if got, err := ParseVideosXML(b); len(got) != len(videos) {
			t.Errorf("got %d aliases back (%v), want %d", len(got), err, len(videos))
		}
	})
}
