package fieldreport

import (
	"slices"
	"testing"

	"outrider/node/chat"
)

func TestNamedMatchesWholeNames(t *testing.T) {
	people := []chat.Person{{Name: "Blue-1"}, {Name: "Blue-10"}, {Name: "Haas, Anna"}, {Name: "Medic"}, {}}
	for list, want := range map[string][]string{
		"blue-10,MEDIC": {"Blue-10", "Medic"}, "Medic , Haas, Anna": {"Haas, Anna", "Medic"}, "Blue": nil, "the Medic": nil, "": nil, ",": nil,
	} {
		var got []string
		for _, p := range Named(list, people) {
			got = append(got, p.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q names %q, want %q", list, got, want)
		}
	}
}
