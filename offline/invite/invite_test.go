package invite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"outrider/offline/policy"
)

func noComma(name string) error {
	if strings.Contains(name, ",") {
		return errors.New("no comma")
	}
	return nil
}

func wide(s string) string {
	b := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(s)) {
		b = append(b, byte(u), byte(u>>8))
	}
	return string(b)
}

var saved = map[string]string{
	"clean":           "Name,Groups,Role\nJörg O'Neil,\"alpha-team,medics\",guest\nbo,,\n",
	"no headings":     "Jörg O'Neil,alpha-team/medics,guest\nbo,,user",
	"Excel":           "\ufeffsep=;\r\nName;Gruppe;Rolle\r\nJörg O’Neil;Alpha Team, Medics;Gast\r\n;;\r\nbo;default;Mitglied\r\n",
	"Unicode text":    wide("NAME\tGROUP\tROLE\r\nJörg O'Neil\talpha-team; medics\tGUEST\r\nbo\t\t\r\n"),
	"Windows-1252":    "Roster, May\nNr;Name;Zug;Gast\n1;O\x92Neil, J\xf6rg;Alpha Team/Medics;x\nNr;Name;Zug;Gast\n2;bo;-;nein\n;Summe: 2\n",
	"old Mac":         "name,group,role\rJo\u0308rg\u00a0O'Neil ,alpha-team|medics,guest\r\rbo\u200b\r",
	"title, more":     "2nd Company;;;\n\nRole;Phone;Groups;User_name\nguest;555;alpha-team,medics;Jörg O'Neil\n;;;bo\n",
	"two names":       "Name;Vorname;Gruppe;Rolle\nO'Neil;Jörg;alpha-team,medics;Gast\n;bo\n",
	"two in Spanish":  "Nombre;Apellido;Grupo;Rol\nJörg;O'Neil;alpha-team,medics;invitado\nbo\n",
	"callsign counts": "Name,Call sign,Group,Group,Role\n\"Neil, J\",Jörg O'Neil,alpha-team,medics,guest\nbo\n",
}

func TestListAsPeopleSaveIt(t *testing.T) {
	want := []Person{{Name: "Jörg O'Neil", Groups: []string{"alpha-team", "medics"}, Guest: true}, {Name: "bo"}}
	for how, text := range saved {
		got, err := Read([]byte(text), noComma)
		for i := range got {
			got[i].Line = 0
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", how, got, err)
		}
	}
}

func TestWrongListNamesItsCause(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "no names",
		"Name\n":                       "no names",
		"PK\x03\x04":                   "save it as CSV",
		"Name\n\xf6\xe5\xed\xf2\xf0\n": "line 2 has the byte 0xf6",
		"Name\nbo\n\nBO\n":             "line 4: BO is also in line 2",
		"Name,Guest\nbo,maybe":         "write yes or no",
		"Name,Role,Guest\nbo,guest,no": "one column says guest",
		"Name,Kind\nbo,Guest":          "head it Role",
		"Name,Group\nbo,2-Jan":         "has the date",
		"Name,Group\nbo,Bär\ncy,bar":   "would both be the group bar",
		"Name\nHaas, Jr.":              "not clearly",
		"Name,Role\nbo,king\ncy,guest": `line 2: the role "king"`,
		"Name,Group\n,alpha\nbo,&\n":   "line 2: the name is missing\nline 3: \"&\" cannot name a group",
		"Hero,Group\nbo,alpha\n":       "none says Name",
		"Callsign\n\"Haas, Anna\"\n":   "line 2: no comma",

		strings.Repeat("a\n", MaxPeople+1): "the limit is 2048",
		strings.Repeat("a", MaxBytes+1):    "larger than 4 MiB",
	} {
		if got, err := Read([]byte(text), noComma); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, text := range saved {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		people, err := Read(raw, noComma)
		if (err == nil) == (len(people) == 0) {
			t.Fatalf("%d people, and %v", len(people), err)
		}
		for _, p := range people {
			if p.Name == "" || p.Line < 1 || noComma(p.Name) != nil {
				t.Fatalf("%+v", p)
			}
		}
	})
}

func TestSheetsGoOnAndKeepText(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sheets.html")
	for _, name := range []string{"<b>bo", "cy"} {
		s, err := OpenSheets(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Add(Sheet{Name: name, Link: "outrider://c/#ABC"}), s.Close()); err != nil {
			t.Fatal(err)
		}
	}
	raw, _ := os.ReadFile(path)
	if text := string(raw); strings.Count(text, "<!doctype") != 1 || strings.Count(text, "<article>") != 2 || !strings.Contains(text, "&lt;b&gt;bo") {
		t.Errorf("the file is %.2000s", text)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read it: %v, %v", info, err)
	}
	if err := os.WriteFile(path, []byte("Name\nbo\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenSheets(path); !errors.Is(err, ErrOtherFile) {
		t.Errorf("the list itself is taken for sheets: %v", err)
	}
}

func TestThePreviewSaysHowAListWasRead(t *testing.T) {
	for text, want := range map[string]string{
		"Name,Group 1,Group 2,Guest,Born\nkilo,scouts,medics,yes,46146": "[{2 kilo [scouts medics] true}] [{A Name name} {B Group 1 groups} {C Group 2 groups} {D Guest guest} {E Born ignored}] []",

		"Soldier,Squad\nkilo,scouts\nTotal,1":   "[{2 kilo [scouts] false}] [{A Soldier name} {B Squad groups}] [line 3 (Total 1) is skipped as a total]",
		"Name,Platoon,Squad\nkilo,1,1":          "[platoon-1 squad-1]",
		"Name,Group,Platoon\nkilo,a,b":          "column C (Platoon) may hold groups, and is ignored",
		"Name\nHaas, Anna":                      "[{2 Anna Haas [] false}]",
		"Name;Gruppe\nbo;Sanitäter,розвідка,医療": "[sanitater rozvidka xn--",
		"Name;Group\nbo;HQ & Support":           `"HQ & Support" is the group hq-support`,
		"Hero,Band\nkilo,a":                     "line 1 (Hero, Band) is read as a person",
		"user1,group1\nuser2,team,user":         "[{1 user1 [group1] false} {2 user2 [team] false}]",
		"Surname,First name\nSum,Mei":           "Mei Sum",
	} {
		l, err := Parse([]byte(text), noComma)
		if got := fmt.Sprint(l.People, l.Columns, l.Notes, err); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestALetterAfterUnicode15SeparatesTheWordsOfAGroup(t *testing.T) {
	if got := GroupName("north\U0002ebf0gate"); got != "north-gate" {
		t.Errorf("%q, want north-gate, as in release 4", got)
	}
}

func FuzzGroupName(f *testing.F) {
	for _, text := range []string{"a-1", "الاستطلاع", "चिकित्सा दल", strings.Repeat("Ελλάδα ", 9)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if g := GroupName(text); g != "" && (policy.CheckName(g) != nil || GroupName(g) != g) {
			t.Fatalf("%q", g)
		}
	})
}

func TestInterruptedSheetsAreResumed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sheets.html")
	s, err := OpenSheets(path)
	if err != nil || s.Close() != nil || s.Add(Sheet{Link: "outrider://c/#ABC", Password: "the-words"}) == nil {
		t.Fatalf("writing did not fail: %v", err)
	}
	for _, want := range []bool{true, false} {
		got, err := Resume(path)
		if raw, _ := os.ReadFile(path); err != nil || got != want || strings.Count(string(raw), "the-words") != 1 {
			t.Fatalf("resumed %v, %v", got, err)
		}
	}
}
