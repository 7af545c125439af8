// Package invite turns a CSV list of names into printable invitations, one per
// person, with the join link and its password on separate halves.
package invite

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"outrider/offline/policy"
	"outrider/offline/typed"
)

// Limits of a list.
const (
	MaxPeople = policy.MaxMembers
	MaxBytes  = 4 << 20
)

// A Person is one row of a list.
type Person struct {
	Line   int
	Name   string
	Groups []string
	Guest  bool
}

// A column is what the cells below a heading mean.
type column int

const (
	other column = iota
	name
	callsign
	first
	last
	group
	role
)

// headings are the words that people put above their columns, in the product's languages.
var headings = func() map[string]column {
	all := map[string]column{}
	for c, words := range map[column]string{
		name:     "name,names,user,user name,username,person,full name,benutzer,benutzername,nom,nombre,usuario,utilisateur,ім'я,користувач",
		callsign: "callsign,call sign,rufname,indicatif,indicativo,позивний",
		first:    "first name,firstname,given name,vorname,prénom",
		last:     "last name,lastname,surname,family name,nachname,nom de famille,apellido,apellidos,прізвище",
		group:    "group,groups,security group,gruppe,gruppen,groupe,groupes,grupo,grupos,група,групи",
		role:     "role,roles,rolle,rôle,rol,роль",
	} {
		for w := range strings.SplitSeq(words, ",") {
			all[typed.NameKey(w)] = c
		}
	}
	return all
}()

// guests tells of each word for a role whether it means a guest.
var guests = map[string]bool{
	"": false, "user": false, "member": false, "benutzer": false, "mitglied": false, "membre": false, "miembro": false, "учасник": false,
	"guest": true, "gast": true, "invité": true, "invitado": true, "гість": true,
}

// Read reads a list. Columns are known by their headings; without headings they are
// name, groups and role. check says why a text is no name. The error names every
// line that is wrong, up to ten.
func Read(raw []byte, check func(name string) error) ([]Person, error) {
	rows, err := cells(raw)
	if err != nil {
		return nil, err
	}
	columns, rows, err := head(rows)
	if err != nil {
		return nil, err
	}
	switch {
	case len(rows) == 0:
		return nil, errors.New("it has no names")
	case len(rows) > MaxPeople:
		return nil, fmt.Errorf("it has %d names, the limit is %d", len(rows), MaxPeople)
	}
	var people []Person
	var faults []error
	lineOf := map[string]int{}
	for _, r := range rows {
		p, err := r.person(columns)
		if err == nil {
			err = check(p.Name)
		}
		key := typed.NameKey(p.Name)
		if at, twice := lineOf[key]; twice && err == nil {
			err = fmt.Errorf("%s is also in line %d; names must be unique", p.Name, at)
		}
		if lineOf[key] = r.line; err == nil {
			people = append(people, p)
		} else if faults = append(faults, fmt.Errorf("line %d: %w", r.line, err)); len(faults) == 10 {
			break
		}
	}
	if len(faults) > 0 {
		return nil, errors.Join(faults...)
	}
	return people, nil
}

type row struct {
	line  int
	cells []string
}

// cells splits a file into its rows that are not empty.
func cells(raw []byte) (rows []row, err error) {
	switch {
	case len(raw) > MaxBytes:
		return nil, fmt.Errorf("it is larger than %d MiB", MaxBytes>>20)
	case bytes.HasPrefix(raw, []byte("PK\x03\x04")), bytes.HasPrefix(raw, []byte("\xd0\xcf\x11\xe0")):
		return nil, errors.New("it is a spreadsheet's own file; save it as CSV in UTF-8")
	}
	text, err := typed.Text(raw)
	if err != nil {
		return nil, err
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	comma := separator(text)
	if line, rest, _ := strings.Cut(text, "\n"); len(line) == 5 && strings.EqualFold(line[:4], "sep=") && strings.ContainsRune(separators, rune(line[4])) {
		comma, text = rune(line[4]), "\n"+rest // Excel's note to itself
	}
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.FieldsPerRecord, r.LazyQuotes, r.TrimLeadingSpace = comma, -1, true, comma != '\t'
	for {
		record, err := r.Read()
		if errors.Is(err, io.EOF) {
			return rows, nil
		}
		if err != nil {
			return nil, err
		}
		for i, cell := range record {
			record[i] = tidy(cell)
		}
		if slices.ContainsFunc(record, func(cell string) bool { return cell != "" }) {
			line, _ := r.FieldPos(0)
			rows = append(rows, row{line, record})
		}
	}
}

// tidy takes out what nobody sees in a cell, and a word processor's apostrophe.
func tidy(cell string) string {
	cell = strings.Map(func(r rune) rune {
		switch {
		case typed.Invisible(r):
			return -1
		case r == '’':
			return '\''
		}
		return r
	}, cell)
	return typed.Name(strings.Join(strings.Fields(cell), " "))
}

const separators = "\t;,|"

// separator is the first of a file outside quotes: a name has none, but a cell of groups may.
func separator(text string) rune {
	quoted := false
	for _, r := range text {
		if r == '"' {
			quoted = !quoted
		} else if !quoted && strings.ContainsRune(separators, r) {
			return r
		}
	}
	return ','
}

// head finds the headings, which may stand below a title, and returns the rows under them.
func head(rows []row) ([]column, []row, error) {
	for i, r := range rows[:min(len(rows), 5)] {
		columns := make([]column, len(r.cells))
		for j, cell := range r.cells {
			if _, isRole := guests[strings.ToLower(cell)]; isRole && j == 2 && columns[0] == other && columns[1] == other {
				continue // no heading, but somebody with the role "user"
			}
			columns[j] = headings[typed.NameKey(strings.NewReplacer("_", " ", "-", " ", ":", "").Replace(cell))]
		}
		has := func(c column) bool { return slices.Contains(columns, c) }
		if at := slices.Index(columns, name); at >= 0 && has(first) != has(last) { // "Vorname" and "Name", "Nombre" and "Apellido"
			columns[at] = map[bool]column{true: last, false: first}[has(first)]
		}
		switch {
		case has(name) || has(callsign) || has(first) || has(last):
			return columns, rows[i+1:], nil
		case has(group) || has(role):
			return nil, nil, fmt.Errorf("line %d has headings, but none says Name or Callsign", r.line)
		}
	}
	return []column{name, group, role}, rows, nil
}

func (r row) person(columns []column) (p Person, err error) {
	p.Line = r.line
	var names [last + 1]string
	for i, cell := range r.cells[:min(len(r.cells), len(columns))] {
		switch c := columns[i]; c {
		case other:
		case group:
			for g := range strings.FieldsFuncSeq(cell, func(r rune) bool { return strings.ContainsRune(separators+"/", r) }) {
				g = strings.Join(strings.Fields(strings.ToLower(g)), "-")
				if g == "" || g == policy.Default || slices.Contains(p.Groups, g) {
					continue
				}
				if policy.CheckName(g) != nil {
					return p, fmt.Errorf("%.40q cannot name a group: use up to %d of a to z, digits and hyphens", g, policy.MaxName)
				}
				p.Groups = append(p.Groups, g)
			}
		case role:
			guest, known := guests[strings.ToLower(cell)]
			if !known {
				return p, fmt.Errorf("the role %.40q is not known: write member or guest, or nothing", cell)
			}
			p.Guest = p.Guest || guest
		default:
			names[c] = cell
		}
	}
	if p.Name = cmp.Or(names[callsign], names[name], strings.TrimSpace(names[first]+" "+names[last])); p.Name == "" {
		return p, errors.New("the name is missing")
	}
	return p, nil
}
