package invite

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyPeopleAreRead(t *testing.T) {
	for _, c := range []struct{ list, people, note string }{
		{"Name,Callsign,Squad\nAnna,VIPER 1,1\nDan,-,2\nEva,TBD,none", "VIPER 1[squad-1] Dan[squad-2] Eva[]", `line 4: "TBD" in column B is read as empty`},
		{"Rank,Name\n,1st Squad\nSGT,Anna\n,VACANT", "Anna[]", "line 2 (1st Squad) is skipped as a subheading"},
		{"Rang;Name\nII. Zug\n1. Gruppe:\nSU;Anna Zug\nOG;N.N.\nHG;", "Anna Zug[]", "line 6 (HG) is skipped as a row without a person"},
		{"Name,Callsign\n(vacant),VIPER 4\n?,VIPER 5\n--,--", "VIPER 5[]", "line 2 ((vacant) VIPER 4) is skipped"},
		{"Позивний,ПІБ\n1-й взвод\nСокіл,\n,вакант", "Сокіл[]", "subheading"},
		{"Name\nTeam B\nSquad Leader\nNa\nHQ\nalpha\nteam1", "Squad Leader[] Na[] HQ[] alpha[] team1[]", "subheading"},
		{"Callsign\nTeam 1\nbo", "Team 1[] bo[]", ""},
		{"Name\nTeam 1\nTeam 2", "Team 1[] Team 2[]", ""},
		{"Name,Rank,Role\nAnna,SGT,Medic\nbo,PFC,-\ncy,PFC,Team member", "Anna[] bo[] cy[]", "column C says neither member nor guest, and is ignored"},
	} {
		l, err := Parse([]byte(c.list), noComma)
		var people []string
		for _, p := range l.People {
			people = append(people, fmt.Sprint(p.Name, p.Groups))
		}
		if got := strings.Join(people, " "); err != nil || got != c.people {
			t.Errorf("%q: people = %s, %v; want %s", c.list, got, err, c.people)
		}
		if got := strings.Join(l.Notes, "\n"); !strings.Contains(got, c.note) {
			t.Errorf("%q: notes = %q, want %q", c.list, got, c.note)
		}
	}
}

func TestAGuestNeverPassesForAMember(t *testing.T) {
	for _, list := range []string{"Name,Role\nbo,Medic\ncy,Guest medic", "Name,Role\nbo,Guests", "Name,Role,Status\nbo,Medic,guest", "Name,Guest\nbo,TBD"} {
		if people, err := Read([]byte(list), noComma); err == nil {
			t.Errorf("%q: people = %v, want an error", list, people)
		}
	}
}
