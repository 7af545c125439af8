package invite

import (
	"slices"
	"strings"
	"unicode"

	"outrider/offline/table"
	"outrider/offline/typed"
)

// Words that rosters have in place of a name. None of them is a common name or callsign.
var (
	// placeholders maps each to whether it says that a post has no holder.
	placeholders = vocabulary(map[bool]string{
		false: "n/a,n.a,none,k.a,keine,keiner,aucun,ninguno,немає",
		true: "tbd,tba,tbc,t.b.d,n.n,vacant,vacancy,unassigned,unfilled,not assigned,to be assigned,to be determined," +
			"unbesetzt,vakant,poste vacant,à pourvoir,vacante,por asignar,вакант,вакансія,вакантна,вакантно",
	})
	unitWords = vocabulary(map[bool]string{true: "team,fireteam,squad,sqd,platoon,plt,section,company,coy,troop,battery,headquarters," +
		"trupp,gruppe,zug,kompanie,équipe,groupe,peloton,compagnie,equipo,escuadra,sección,compañía,взвод,відділення,рота"})
	unitLabels = vocabulary(map[bool]string{true: "first,second,third,fourth,ii,iii,iv,alpha,alfa,bravo,charlie,delta,echo,foxtrot," +
		"hq,fire,rifle,weapons,support,command,mortar,recon,scout,medical,signals"})
)

// placeholder reports whether a cell stands for no value, as "-" and "TBD" do, and whether it says
// that a post is vacant.
func placeholder(cell string) (is, vacant bool) {
	bare := strings.Trim(cell, " -–—_?.…*/()[]<>")
	vacant, is = placeholders[string(typed.Fold(bare))]
	return is || bare == "" && cell != "", vacant
}

// isVacant reports whether a row describes a post without a holder. A post may have a callsign, so
// the name decides. A row with only groups and a role is not vacant: its name was forgotten.
func (l *List) isVacant(r table.Row) bool {
	var named, hasCallsign, saysVacant, describesPost bool
	for i, cell := range r.Cells {
		switch is, vacant := placeholder(cell); {
		case cell == "":
		case !isName(l.Columns[i].Use):
			describesPost = describesPost || l.Columns[i].Use == ignored
		case is:
			describesPost = true
			saysVacant = saysVacant || vacant
		case l.Columns[i].Use == callsign:
			hasCallsign = true
		default:
			named = true
		}
	}
	return !named && (saysVacant || describesPost && !hasCallsign)
}

// namesUnit reports whether a row has nothing but the name of a unit, such as "1st Squad" or "Team B".
func namesUnit(r table.Row) bool {
	text := r.Cells[len(r.Cells)-1]
	if text != strings.Join(r.Cells, "") {
		return false
	}
	found := false
	for w := range strings.FieldsFuncSeq(string(typed.Fold(text)), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		letters := []rune(w)
		if !unitWords[w] && !unitLabels[w] && len(letters) > 1 && !unicode.IsDigit(letters[0]) {
			return false
		}
		found = found || unitWords[w]
	}
	return found
}

// subheadingTest returns a function that recognises the subheadings among rows. "Team 1" may also be
// a callsign, and is one in a list that has only callsigns, or only such names.
func (l *List) subheadingTest(rows []table.Row) func(table.Row) bool {
	onlyCallsigns := len(l.Columns) == 1 && l.Columns[0].Use == callsign
	hasOthers := slices.ContainsFunc(rows, func(r table.Row) bool { return !namesUnit(r) })
	return func(r table.Row) bool { return hasOthers && !onlyCallsigns && namesUnit(r) }
}

// holdsDuties reports whether a column headed Role has entries such as "Medic", and none that says
// member or guest.
func holdsDuties(rows []table.Row, column int) (found bool) {
	for _, r := range rows {
		cell := r.Cell(column)
		if is, _ := placeholder(cell); is || cell == "" {
			continue
		}
		_, known := guestRoles[string(typed.Fold(cell))]
		if known || slices.ContainsFunc(strings.Fields(cell), func(w string) bool { return headings[word(w)] == guest }) {
			return false
		}
		found = true
	}
	return found
}
