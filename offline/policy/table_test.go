package policy

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"outrider/mesh/identity"
)

// set is a group of user 1 with values by the switches' names.
func set(t testing.TB, name string, values ...string) Version {
	t.Helper()
	c := group(1, Allowed, user(1))
	if c.Group = name; name == Default {
		c.Members = nil
	}
	for pair := range slices.Chunk(values, 2) {
		if s, _ := Find(pair[0]); s.Set(&c, pair[1]) != nil {
			t.Fatalf("%q is refused", pair)
		}
	}
	return version(t, FromMesh, adminA, c)
}

// examples has for each switch that is not on or off two values, and what holds for who has both.
var examples = map[string][3]string{
	"max-file":      {"20MB", "500kB", "500kB"},
	"preview-types": {"jpg,png", "log,png", "png"},
	"link-previews": {"a.example,public", "a.example,b:8080", "a.example"},
	"core-pins":     {pinB, pinA, pinA + "," + pinB},
	"core-via":      {"socks5://b:1,direct", "http://a:1", "http://a:1"},
	"tak-callsign":  {"B-{name}\nann=SIX", "A-{name}\nbob=DOC", "A-{name}\nann=SIX\nbob=DOC"},
	"tak-team":      {"Red", "Dark Blue", "Dark Blue"},
	"tak-role":      {"Medic", "none", "Medic"},
	"form":          {"B/flash: X; Y=a|b", "A: X", "A: X\nB/flash: X; Y=a|b"},
	"tak-channel":   {"Ops\npublic", "Air", "Air\nOps\npublic"},
	"tak-pref":      {"a=2\nb:int=1", "a=1\nc=true", "a=1\nb:int=1\nc=true"},
	"keep-tracks":   {"7d", "36h", "36h"},
	"max-lifetime":  {"90m", "3d", "90m"},
	"keep-days":     {"90", "30", "30"},
	"compact":       {"on", "off", "off"},
	"offline-plain": {"on", "off", "off"},
	"tag":           {"green:UNCLASSIFIED", "red:SECRET", "red:SECRET"},
	"quick-answer":  {"Wilco\nNegative", "Say again\nWilco", "Wilco\nNegative\nSay again"},

	"must-act":         {"SITREP=Lead", "MEDEVAC=Ann, Ben", "MEDEVAC=Ann, Ben\nSITREP=Lead"},
	"password-length":  {"14", "20", "20"},
	"password-classes": {"3", "2", "3"},
	"lockout-after":    {"5", "0", "5"},
	"erase-after":      {"20", "10", "10"},
	"sso-provider":     {"https://b.example c", "https://a.example c", "https://a.example c"},
	"confirm-within":   {"10m", "2m", "2m"},
	"sso-grace":        {"7d", "12h", "12h"},
	"login-text":       {"One\nTwo", "none", "One\nTwo"},
	"login-logo":       {pixel, "none", pixel},
	"archive-absent":   {"refuse", "send", "refuse"},
	"release-key":      {builderKey, "none", builderKey},

	"meshtastic-bridge": {"Aid@aaaaaaaa\nTown@bbbbbbbb", "Town@aaaaaaaa", "Aid@aaaaaaaa\nTown@aaaaaaaa"},
	"tak-emergencies":   {"on", "off", "off"},
	"tak-gateway":       {user(7).String(), user(8).String(), "none"},
}

func TestEverySwitchIsSignedReadAndJudged(t *testing.T) {
	all, keys := Config{Switches: Allowed}, map[uint64]bool{}
	for _, s := range Table {
		values, ok := examples[s.Name]
		if other := map[string]string{On: Off, Off: On}[s.Default()]; s.Kind() == OnOff {
			values, ok = [3]string{other, s.Default(), other}, true
		}
		if s.Name == "bots-read" || s.Name == "visits" { // it allows more
			values[2] = Off
		}
		if !ok || keys[s.key] {
			t.Fatalf("%s has no examples, or the key of another", s.Name)
		}
		keys[s.key] = true
		a, b := set(t, "a", s.Name, values[0]), set(t, "b", s.Name, values[1])
		if got := a.Values(); a.Later || len(got) != 1 || got[s.Name] != values[0] {
			t.Errorf("%s reads as %q", s.Name, got)
		}
		if got := s.Value(Judge([]Version{a, b}).Policy(user(1)).config()); got != values[2] {
			t.Errorf("%s in two groups is %q, want %q", s.Name, got, values[2])
		}
		ruled := Judge([]Version{a})
		if ruled.By(user(1), s.Name) != "a" || ruled.By(user(2), s.Name) != "" {
			t.Errorf("%s rules others than the members", s.Name)
		}
		there, back := Changes(State{}, ruled, user(1)), Changes(ruled, State{}, user(1))
		if len(there) != 1 || len(back) != 1 || there[0] == back[0] || !strings.HasSuffix(there[0], "(group a)") || strings.Contains(there[0]+back[0], "%") {
			t.Errorf("%s is told as %q and %q", s.Name, there, back)
		}
		if lost := (State{Lost: true}).Settings(user(1))[s.Name]; s.lost != "" && lost != (Setting{s.lost, Unknown}) {
			t.Errorf("%s on a damaged disk: %+v", s.Name, lost)
		}
		_ = s.Set(&all, values[0])
	}
	for f, v := range reflect.ValueOf(all.Switches).Fields() {
		if v.Equal(reflect.ValueOf(Allowed).FieldByIndex(f.Index)) {
			t.Errorf("no row sets Switches.%s", f.Name)
		}
	}
}

func TestValuesAsPeopleTypeThem(t *testing.T) {
	for name, cases := range map[string]map[string]string{
		"audio":         {"ON": "", "yes": "", "": ""},
		"max-file":      {"5gb": "5GB", "2048 KiB": "2MiB", "1500kB": "1500kB", "off": "off", "20": "", "0MB": "", "1.5MB": "", "-1B": "", "99999999999GB": ""},
		"max-lifetime":  {"48h": "2d", "1h30m": "90m", "30s": "", "367d": "", "0": "", "-1h": ""},
		"link-previews": {"Wiki.Example, PUBLIC": "public,wiki.example", "none": "none", "on": "", "https://a/": "", "": ""},
		"core-pins":     {"sha256/" + pinB + ", " + pinA: pinA + "," + pinB, "none": "none", "AAAA": "", "": ""},
		"core-via":      {"socks5h://b:1/, Direct": "socks5://b:1,direct", "http://a:1 login": "", "http://u:p@a:1": "", "http://a": "", "": ""},
		"tak-callsign":  {" ann = SIX \nA-{name}": "A-{name}\nann=SIX", "SIX": "", "ann=": "", "ann=A\nAnn=B": "", "A{name}\nB{name}": ""},
		"tak-team":      {"dark blue": "Dark Blue", "pink": ""},
		"must-act":      {" medevac = Ann ,Ben  Lee": "MEDEVAC=Ann, Ben Lee", "MEDEVAC": "", "MEDEVAC=": "", "MEDEVAC=Ann,": "", "=Ann": "", "sos=Ann": "", "A=x\na=y": ""},
		"form":          {" Log: A; B=x|y; ": "Log: A; B=x|y;", "LOG": "", "LOG:": "", "medevac: A": "", "L/soon: A": "", "L: A; a": "", "L: A=x|": "", "L: A:B": "", "L: 1. A": "", "L: A\nl: B": ""},
		"tak-channel":   {"Ops\nOps": "Ops", "a\tb": ""},
		"tak-pref":      {"a = b=c": "a=b=c", "a": "", "a:int=x": "", "a:float=NaN": "", "caLocation=x": "", "atakUpdateServerUrl=x": "", "a=" + strings.Repeat("ü", 2000): ""},
		"keep-tracks":   {"90m": "", "31d": ""},
		"erase-after":   {"1": "", "101": "", "0": "0"},
		"sso-provider":  {" https://a/b  c": "https://a/b c", "http://a c": "", "https://a": "", "https://u:p@a c": "", "file:///a c": ""},
		"login-text":    {" a \n\nb": "a\nb", "a\u202eb": "", strings.Repeat("a", 2001): ""},
		"login-logo":    {"PHN2Zy8+": "", "logo.png": ""},
		"preview-types": {".MOV, .log": "log,mov", "none": "none", "all": "all", "jpg,all": "", "a/b": "", ",": ""},
		"tag":           {"red: A:B ": "red:A:B", "SECRET": "", "pink:A": "", "red:": "", "red:a\u202eb": "", "red:" + strings.Repeat("ü", 41): ""},
		"quick-answer": {" a \n\na\nb": "a\nb", "a\x1b[0m": "", "1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n11": "", strings.Repeat("a", 8001): "",
			strings.Repeat("a", 8000): strings.Repeat("a", 8000)},
		"meshtastic-bridge": {"Town": "", "Town@abc": "", "0@aaaaaaaa": "", "Town@aaaaaaaa\ntown@bbbbbbbb": ""},
	} {
		s, _ := Find(name)
		for typed, want := range cases {
			c := Config{Switches: Allowed}
			if err := s.Set(&c, typed); (err != nil) != (want == "") || err == nil && s.Value(c) != want {
				t.Errorf("%s %.40q is %.40q, %v; want %.40q", name, typed, s.Value(c), err, want)
			}
		}
	}
}

func TestA22TagOfTheNetworkAndOfAGroup(t *testing.T) {
	network := set(t, Default, "tag", "red:SECRET")
	for want, own := range map[Setting]Version{{"red:SECRET", Default}: set(t, "a", "files", Off), {"green:OPEN", "a"}: set(t, "a", "tag", "green:OPEN")} {
		st := Judge([]Version{network, own})
		if got := st.Settings(user(1))["tag"]; got != want || st.Policy(user(2)).Tag != "red:SECRET" {
			t.Errorf("the member has %+v, want %+v", got, want)
		}
	}
}

func TestM11QuickAnswersFitBesideAllMembers(t *testing.T) {
	c := set(t, "a", "quick-answer", strings.Repeat("a", MaxQuickAnswer)+"\n"+strings.Repeat("b", MaxQuickBytes-MaxQuickAnswer-1)).Config
	c.Members = many(MaxMembers)
	sign(t, c, adminA)
}

func TestOddSwitchesAreRefused(t *testing.T) {
	for name, switches := range map[string]map[uint64]any{
		"said to be as with no policy": {10: false}, "a number for on or off": {10: 1}, "no limit, written out": {18: 0},
		"a lifetime that overflows": {19: uint64(1) << 60}, "a tag without a colour": {21: "SECRET"}, "endings out of order": {20: "png,jpg"},
	} {
		raw, _ := identity.Marshal(map[uint64]any{2: switches})
		s, err := identity.SignedConfig{Scope: "a", Sequence: 1, Handout: identity.Pushed, NotBefore: epoch, Body: raw}.Sign(network, adminA)
		if _, read := Read(s); err != nil || read == nil {
			t.Errorf("%s: signed %v, read %v", name, err, read)
		}
	}
}

// FuzzValue: what a switch takes is signed and read back as the same.
func FuzzValue(f *testing.F) {
	for i, s := range Table {
		f.Add(uint8(i), examples[s.Name][0])
		f.Add(uint8(i), s.Default())
	}
	f.Fuzz(func(t *testing.T, row uint8, text string) {
		s, c := Table[int(row)%len(Table)], group(1, Allowed, user(1))
		if s.Set(&c, text) == nil && s.Value(version(t, FromMesh, adminA, c).Config) != s.Value(c) {
			t.Errorf("%s %q is read back as something else", s.Name, text)
		}
	})
}
