package object

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
)

var add = flag.Bool("add", false, "write the vectors of events that have none")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func vector(name string) cot.Event {
	return must(cot.ParseXML(must(os.ReadFile(filepath.Join("testdata", name+".xml")))))
}

var vectors = map[string]string{
	"marker":   `marker a-h-G "R.1.120000" "two, dug in" #ffffff  1 0`,
	"route":    `route b-m-r "Route 1" "" #ff0000  5 0`,
	"area":     `area u-d-f "AO North" "" #ffff00 #ffff0096 3 0`,
	"circle":   `circle u-d-c-c "Danger" "" #ffffff  1 227`,
	"nineline": `marker b-r-f-h-c "MED.1.1200" "casevac: false\nfreq: 38.90\nurgent: 1\nlitter: 1\nsecurity: 0\nhlz_marking: 3\nterrain_none: true\npatient1.z: A1\npatient1.m: fall\npatient1.i: leg\npatient1.s: stable\npatient1.t: splint"   1 0`,
	"picture":  `marker b-i-x-i "RAVEN.1.120000" ""   1 0`,
	"alert":    `emergency b-a-o-tbl "RAVEN-Alert" ""   1 0`,
	"plugin":   `marker b-m-p-s-p-loc "Mast <2>" ""   1 0`,
}

// sorted leaves out the order of the detail, which the protobuf form does not keep.
func sorted(e cot.Event) string {
	e.Detail = slices.Clone(e.Detail)
	slices.SortStableFunc(e.Detail, func(a, b cot.Element) int { return strings.Compare(a.Name, b.Name) })
	return string(e.XML())
}

// Each event is kept as XML, protobuf and in the compact form. Each form gives the others.
func TestVectors(t *testing.T) {
	for name, want := range vectors {
		e, path := vector(name), filepath.Join("testdata", name+".hex")
		if _, err := os.Stat(path); *add && err != nil {
			must(0, os.WriteFile(path, fmt.Appendf(nil, "%x\n%x\n", e.Proto(), must(Pack(e))), 0o644))
		}
		lines := strings.Fields(string(must(os.ReadFile(path))))
		xml, proto, compact := bytes.TrimSpace(must(os.ReadFile(filepath.Join("testdata", name+".xml")))), must(hex.DecodeString(lines[0])), must(hex.DecodeString(lines[1]))
		if !bytes.Equal(e.Proto(), proto) || !bytes.Equal(must(Pack(e)), compact) {
			t.Errorf("%s is written in another way than its vectors", name)
		}
		if back := must(Unpack(e.UID, compact)); !bytes.Equal(back.XML(), xml) {
			t.Errorf("%s from the compact form:\n%s\n%s", name, back.XML(), xml)
		}
		if back := must(cot.ParseProto(proto)); sorted(back) != sorted(e) {
			t.Errorf("%s from protobuf:\n%s\n%s", name, sorted(back), sorted(e))
		}
		if 2*len(compact) > len(proto) && name != "plugin" {
			t.Errorf("%s has %d bytes, as protobuf %d", name, len(compact), len(proto))
		}
		o := Of(&e)
		if got := fmt.Sprintf("%s %s %q %q %s %s %d %.0f", o.Kind, o.Type, o.Label, o.Remarks, o.Colour, o.Fill, len(o.Points), o.Radius); got != want {
			t.Errorf("%s is shown as %s, want %s", name, got, want)
		}
		if same := must(o.Event(e.UID, &e, e.Time)); !bytes.Equal(same.XML(), xml) {
			t.Errorf("%s is written back as %s", name, same.XML())
		}
	}
}

func TestUnknownAttributesOfTheEventSurvive(t *testing.T) {
	e := vector("marker")
	e.More = []cot.Attr{{Name: "acme", Value: "1"}}
	if back := must(Unpack(e.UID, must(Pack(must(cot.ParseXML(e.XML())))))); !reflect.DeepEqual(back.More, e.More) {
		t.Errorf("%s", back.XML())
	}
}

func TestAChangeKeepsTheRest(t *testing.T) {
	for _, c := range []struct {
		name       string
		change     func(*Object)
		has, lacks []string
	}{
		{"nineline", func(o *Object) { o.Points[0][0], o.Label = 60, "moved" }, []string{`lat="60"`, `callsign="moved"`, `t="splint"`}, nil},
		{"marker", func(o *Object) { o.Type = "a-n-G" }, []string{`type="a-n-G"`, "dug in"}, []string{"usericon"}},
		{"route", func(o *Object) { o.Points[4] = [2]float64{60, 11} }, []string{`fe75" callsign="TGT" type="b-m-p-w" point="60,11"`, `method="Driving"`}, nil},
		{"route", func(o *Object) { o.Points = slices.Delete(o.Points, 1, 2) }, []string{"fe71", "fe73", "fe75"}, []string{"fe72"}},
		{"area", func(o *Object) { o.Points[1][0], o.Colour = 59.95, "#00FF00" }, []string{"59.9,10.7,41.5", "59.95,10.7", "-16711936", `value="4.0"`}, []string{`"-256"`}},
		{"circle", func(o *Object) { o.Radius = 50 }, []string{`major="50" minor="50"`, "KmlStyle"}, nil},
	} {
		old := vector(c.name)
		o := Of(&old)
		c.change(&o)
		got := string(new(must(o.Event(old.UID, &old, time.Now()))).XML())
		if slices.ContainsFunc(c.has, func(s string) bool { return !strings.Contains(got, s) }) || slices.ContainsFunc(c.lacks, func(s string) bool { return strings.Contains(got, s) }) {
			t.Errorf("%s: %s\nwant %q without %q", c.name, got, c.has, c.lacks)
		}
		if !reflect.DeepEqual(old, vector(c.name)) {
			t.Errorf("%s: the old event was changed", c.name)
		}
	}
}

func TestWhatAPageMakesIsReadBack(t *testing.T) {
	one, three := [][2]float64{{1, 2}}, [][2]float64{{1, 2}, {3, 4}, {-5.5, 6}}
	for _, o := range []Object{
		{Kind: Marker, Points: one, Colour: "#ff0000"}, {Kind: Marker, Type: "a-h-G", Points: one}, {Kind: Line, Points: three, Colour: "#000000"},
		{Kind: Area, Points: three, Fill: "#11223344"}, {Kind: Circle, Points: one, Radius: 5}, {Kind: Route, Points: three, Colour: "#0000ff"}, {Kind: Emergency, Points: one},
	} {
		o.Label, o.Remarks, o.Stale = "<b>", "a\n& b", time.UnixMilli(2e12).UTC()
		e := must(Unpack("x", must(Pack(must(o.Event("x", nil, time.Now()))))))
		if o.Type == "" {
			o.Type = types[o.Kind]
		}
		if got := Of(&e); !reflect.DeepEqual(got, o) {
			t.Errorf("%+v became %+v", o, got)
		}
	}
	for _, o := range []Object{
		{Kind: "star", Points: one}, {Kind: Marker}, {Kind: Area, Points: three[:2]}, {Kind: Circle, Points: one}, {Kind: Marker, Points: [][2]float64{{91, 0}}},
		{Kind: Marker, Points: one, Colour: "red"}, {Kind: Marker, Points: one, Type: "b-t-f"}, {Kind: Marker, Points: one, Type: "b-a-o-tbl"},
		{Kind: Marker, Points: one, Type: `a"`}, {Kind: Line, Points: make([][2]float64, MaxPoints+1)}, {Kind: Marker, Points: one, Label: strings.Repeat("x", MaxLabel+1)},
	} {
		if _, err := o.Event("x", nil, time.Now()); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s %q with %d points: %v", o.Kind, o.Type, len(o.Points), err)
		}
	}
}

// Another node may have packed anything.
func TestAnObjectPassesForNoPersonChatOrCommand(t *testing.T) {
	e := vector("marker")
	if _, err := Unpack("OUTRIDER-alice", e.Compact()); !errors.Is(err, ErrInvalid) {
		t.Errorf("under a person's uid: %v", err)
	}
	e.Find("contact").Set("endpoint", "*:-1:stcp")
	e.Detail = append(e.Detail, cot.E("__chat"), cot.E("marti"), cot.E("fileshare"))
	if got := must(Unpack(e.UID, e.Compact())); !reflect.DeepEqual(got, vector("marker")) {
		t.Errorf("%s", got.XML())
	}
	for _, e.Type = range []string{"b-t-f", "b-t-f-r", "b-f-t-r", "t-x-d-d", "t-x-takp-r", Cancel} {
		if _, err := Unpack(e.UID, e.Compact()); !errors.Is(err, ErrInvalid) {
			t.Errorf("as %s: %v", e.Type, err)
		}
	}
}

func TestRepeatedValuesBlowNothingUp(t *testing.T) {
	e := vector("marker")
	for range 100 {
		e.Detail = append(e.Detail, cot.E("x", "y", strings.Repeat("z", 20_000)))
	}
	if b := e.Compact(); len(b) > MaxBody {
		t.Fatalf("%d bytes", len(b))
	} else if _, err := Unpack(e.UID, b); !errors.Is(err, cot.ErrMalformed) {
		t.Errorf("2 MB from %d bytes: %v", len(b), err)
	}
}

func FuzzUnpack(f *testing.F) {
	for name := range vectors {
		f.Add(must(Pack(vector(name))))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		e, err := Unpack("x", body)
		if err != nil {
			return
		}
		again, err := Unpack("x", must(Pack(e)))
		if err != nil || !bytes.Equal(again.XML(), e.XML()) {
			t.Fatalf("%v\n%s\n%s", err, e.XML(), again.XML())
		}
		o := Of(&e)
		o.Points[0][0] /= 2
		_, _ = o.Event("x", &e, e.Time) // it may refuse, and must not panic
	})
}
