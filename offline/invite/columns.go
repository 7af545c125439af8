package invite

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"outrider/offline/table"
	"outrider/offline/typed"
)

// A Column says how one column of the spreadsheet was interpreted.
type Column struct {
	Letter, Heading string
	Use             string // name, callsign, first_name, last_name, groups, role, guest or ignored
}

// The uses of a column.
const (
	ignored  = "ignored"
	name     = "name"
	callsign = "callsign"
	first    = "first_name"
	last     = "last_name"
	group    = "groups"
	role     = "role"
	guest    = "guest"

	// These count as name and groups if no other column has that use.
	somebody = "somebody"
	unit     = "unit"
)

// word reduces a cell to its letters before any bracket, so that "Group 2" and "Guest (y/n)"
// are recognised.
func word(cell string) string {
	cell, _, _ = strings.Cut(cell, "(")
	return strings.Join(strings.FieldsFunc(string(typed.Fold(cell)), func(r rune) bool { return !unicode.IsLetter(r) }), "")
}

// vocabulary inverts comma-separated lists of words into a map from each folded word to its meaning.
func vocabulary[T comparable](lists map[T]string) map[string]T {
	all := map[string]T{}
	for meaning, words := range lists {
		for w := range strings.SplitSeq(words, ",") {
			all[string(typed.Fold(w))] = meaning
		}
	}
	return all
}

// The words that people write in headings and cells, in the product's languages.
var (
	headings = vocabulary(map[string]string{
		name: "name,names,user,username,person,fullname,displayname,benutzer,benutzername,nom,nombre,usuario,utilisateur,імя,користувач,піб," +
			"surnamename,lastfirst,lastnamefirstname,surnamefirstname,namevorname,nachnamevorname,nomprénom,nomcomplet,nombrecompleto",
		somebody: "soldier,employee,participant,soldat,teilnehmer,mitarbeiter,soldado,боєць,військовослужбовець",
		callsign: "callsign,rufname,indicatif,indicativo,позивний",
		first:    "firstname,givenname,forename,vorname,prénom",
		last:     "lastname,surname,familyname,nachname,familienname,nomdefamille,apellido,apellidos,прізвище",
		group:    "group,groups,securitygroup,securitygroups,gruppe,gruppen,groupe,groupes,grupo,grupos,група,групи",
		unit:     "team,squad,platoon,section,unit,trupp,zug,einheit,équipe,unité,equipo,pelotón,unidad,взвод,відділення,підрозділ",
		role:     "role,roles,rolle,rol,роль",
		guest:    "guest,guests,isguest,guestuser,gast,invité,invitado,гість",
	})
	guestRoles = vocabulary(map[bool]string{false: ",-,user,member,benutzer,mitglied,membre,miembro,учасник", true: "guest,gast,invité,invitado,гість"})
	answers    = vocabulary(map[bool]string{false: "no,n,0,false,nein,falsch,non,faux,falso,ні", true: "yes,y,x,1,✓,✔,true,ja,j,wahr,oui,vrai,sí,verdadero,так"})
	totals     = vocabulary(map[bool]string{true: "total,totals,subtotal,grandtotal,totalpeople,headcount,sum,summe,gesamt,insgesamt,zwischensumme,anzahl,totaux,всього,усього,разом"})
)

func isName(use string) bool {
	return slices.Contains([]string{name, somebody, callsign, first, last}, use)
}

// uses interprets a row as headings, and returns each column's use. An unknown heading gives "".
func uses(cells []string) []string {
	out := make([]string, len(cells))
	for i, cell := range cells {
		_, isRole := guestRoles[word(cell)]
		if isRole && i == 2 && out[0] == "" &&
			(out[1] == "" || out[1] == unit || strings.ContainsFunc(cells[1], unicode.IsDigit)) &&
			(len(cells) == 3 || headings[word(cell)] != guest) {
			continue // a person's role in a list without headings
		}
		out[i] = headings[word(cell)]
		if isName(out[i]) && strings.ContainsFunc(cell, unicode.IsDigit) {
			out[i] = "" // a person's name such as user1
		}
	}
	return out
}

// countHeadings returns the number of known headings in a row, or 0 if none of them is for names.
func countHeadings(cells []string) int {
	all := uses(cells)
	if !slices.ContainsFunc(all, isName) {
		return 0
	}
	return len(slices.DeleteFunc(all, func(use string) bool { return use == "" }))
}

// maxTitle is how many rows may precede the headings.
const maxTitle = 20

// readHeadings fills in the columns, and returns the headings and the rows below them.
func (l *List) readHeadings(rows []table.Row) (head table.Row, body []table.Row, err error) {
	at := -1
	most := 0
	width := 0
	for i, r := range rows[:min(len(rows), maxTitle+1)] {
		if n := countHeadings(r.Cells); n > most {
			at, most = i, n
		}
	}
	all, body := []string{name, group, role}, rows[at+1:]
	if at >= 0 {
		head, all = rows[at], uses(rows[at].Cells)
		for _, r := range rows[:at] {
			l.skip(r, "a title")
		}
	} else if err := l.withoutHeadings(rows); err != nil {
		return head, nil, err
	}
	for _, r := range rows[max(at, 0):] {
		width = max(width, len(r.Cells))
	}
	for i, use := range all {
		if use == role && at >= 0 && holdsDuties(body, i) {
			all[i] = ""
			l.note("column %s says neither member nor guest, and is ignored", table.Letter(i))
		}
	}
	has := func(use string) bool { return slices.Contains(all, use) }
	if i := slices.Index(all, name); i >= 0 && has(first) != has(last) { // "Vorname" and "Name", "Nombre" and "Apellido"
		all[i] = map[bool]string{true: last, false: first}[has(first)]
	}
	for i := range width {
		c := Column{table.Letter(i), head.Cell(i), table.Row{Cells: all}.Cell(i)}
		switch {
		case c.Use == somebody && !has(name) && !has(first) && !has(last):
			c.Use = name
		case c.Use == unit && !has(group):
			c.Use = group
		case c.Use == unit:
			l.note("column %s (%.40s) may hold groups, and is ignored; head it Group to use it", c.Letter, c.Heading)
			fallthrough
		case c.Use == "", c.Use == somebody:
			c.Use = ignored
		}
		if j := slices.IndexFunc(l.Columns, func(o Column) bool { return o.Use == c.Use }); j >= 0 && isName(c.Use) {
			l.note("columns %s and %s both hold names; %[2]s is used unless it is empty", l.Columns[j].Letter, c.Letter)
		}
		if j := slices.IndexFunc(body, func(r table.Row) bool { return guestRoles[word(r.Cell(i))] }); j >= 0 && c.Use == ignored && !has(role) && !has(guest) {
			return head, nil, fmt.Errorf("line %d: column %s says %.40q, but its heading is not known; head it Role, or remove it", body[j].Line, c.Letter, body[j].Cell(i))
		}
		l.Columns = append(l.Columns, c)
	}
	return head, body, nil
}

// withoutHeadings checks that a list without a heading for names really has no headings, and
// notes that assumption.
func (l *List) withoutHeadings(rows []table.Row) error {
	for _, r := range rows[:min(len(rows), 5)] {
		for i, use := range uses(r.Cells) {
			if (use == group || use == role) && !strings.ContainsFunc(r.Cells[i], unicode.IsDigit) {
				return fmt.Errorf("line %d has headings, but none says Name or Callsign", r.Line)
			}
		}
	}
	if len(rows) > 0 {
		l.note("no heading is known, so line %d (%.40s) is read as a person; if it is none, head the names with Name", rows[0].Line, strings.Join(rows[0].Cells, ", "))
	}
	return nil
}
