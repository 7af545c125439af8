// Package invite turns a spreadsheet's list of names into printable invitations, one per
// person, with the join link and its password on separate halves. [Parse] reads the list, and
// [OpenSheets] opens the HTML file to which the invitations are added.
package invite

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/offline/policy"
	"outrider/offline/table"
	"outrider/offline/typed"
)

// Limits of a list.
const (
	MaxPeople  = policy.MaxMembers // people in one list: as many as a security group (the users under one policy) can have
	MaxBytes   = 4 << 20           // size of the file
	maxColumns = 256
	maxNotes   = 200 // entries of List.Notes
)

// A Person is one row of a list.
type Person struct {
	Line   int // line number in the file
	Name   string
	Groups []string // security groups
	Guest  bool     // the person gets time-limited access
}

// A List holds the people in a file, and how the file was interpreted.
type List struct {
	People  []Person
	Columns []Column
	Notes   []string // skipped rows, and assumptions that the admin should check

	spellings     map[string]string // for each group's name, how the file spells the group
	reorderedName bool              // a name was given as "Surname, Name", and Notes already says so
}

// Read is like Parse but returns only the people.
func Read(raw []byte, check func(name string) error) ([]Person, error) {
	l, err := Parse(raw, check)
	return l.People, err
}

// Parse reads a list of people from an xlsx or CSV file. Columns are identified by their
// headings; without headings they are name, groups and role. check validates each name. The
// error names every invalid line, up to ten.
func Parse(raw []byte, check func(name string) error) (List, error) {
	t, err := table.ReadShown(raw, countHeadings)
	if err != nil {
		return List{}, err
	}
	if slices.ContainsFunc(t.Rows, func(r table.Row) bool { return len(r.Cells) > maxColumns }) {
		return List{}, fmt.Errorf("it has more than %d columns", maxColumns)
	}
	l := List{Notes: t.Notes, spellings: map[string]string{}}
	head, rows, err := l.readHeadings(t.Rows)
	if err != nil {
		return List{}, err
	}
	rows = l.dropNonPeople(head, rows)
	switch {
	case len(rows) == 0:
		return List{}, errors.New("it has no names")
	case len(rows) > MaxPeople:
		return List{}, fmt.Errorf("it has %d names, the limit is %d", len(rows), MaxPeople)
	}
	var faults []error
	lineOf := map[string]int{}
	for _, r := range rows {
		p, err := l.person(r)
		if err == nil {
			err = check(p.Name)
		}
		if head.Cells != nil && len(r.Cells) > len(head.Cells) {
			l.note("line %d has more cells than there are headings; a cell with a comma needs quotes", r.Line)
		}
		key := typed.NameKey(p.Name)
		if at, twice := lineOf[key]; twice && err == nil {
			err = fmt.Errorf("%s is also in line %d; names must be unique", p.Name, at)
		}
		lineOf[key] = r.Line
		if err == nil {
			l.People = append(l.People, p)
			continue
		}
		faults = append(faults, fmt.Errorf("line %d: %w", r.Line, err))
		if len(faults) == 10 {
			break
		}
	}
	if len(faults) > 0 {
		return List{}, errors.Join(faults...)
	}
	if len(l.spellings) > policy.MaxGroups {
		return List{}, fmt.Errorf("it has %d groups, the limit is %d", len(l.spellings), policy.MaxGroups)
	}
	return l, nil
}

// note adds an entry to l.Notes, up to maxNotes of them.
func (l *List) note(format string, args ...any) {
	if len(l.Notes) < maxNotes {
		l.Notes = append(l.Notes, fmt.Sprintf(format, args...))
	} else if len(l.Notes) == maxNotes {
		l.Notes = append(l.Notes, "further notes are left out")
	}
}

// skip adds a note that row r was skipped, and as what kind of row.
func (l *List) skip(r table.Row, kind string) {
	l.note("line %d (%.40s) is skipped as %s", r.Line, strings.TrimSpace(strings.Join(r.Cells, " ")), kind)
}

// dropNonPeople removes repeated headings, totals, comments, subheadings and vacant posts from rows.
//
// A row is a total if its text or its first cell is a word such as "Total". The last row is a
// total too if it holds only a formula or the number of people above it. That second rule
// applies only if every person above has letters in their row, because otherwise a bare number
// may be a callsign.
func (l *List) dropNonPeople(head table.Row, rows []table.Row) (people []table.Row) {
	allHaveLetters := true // every person so far has letters in their row
	isSubheading := l.subheadingTest(rows)
	for i, r := range rows {
		text := word(strings.ReplaceAll(strings.Join(r.Cells, " "), "#FORMULA", ""))
		switch {
		case slices.Equal(r.Cells, head.Cells):
			l.skip(r, "repeated headings")
		case totals[text], text == "" && allHaveLetters && i > 0 && i == len(rows)-1 && slices.Contains([]string{fmt.Sprint(len(people)), "#FORMULA"}, strings.Join(r.Cells, "")),
			totals[word(r.Cells[0])] && len(r.Cells[0]) > len("Sum"): // Sum is also a surname
			l.skip(r, "a total")
		case strings.HasPrefix(r.Cells[0], "# "):
			l.skip(r, "a comment")
		case isSubheading(r):
			l.skip(r, "a subheading")
		case l.isVacant(r):
			l.skip(r, "a row without a person")
		default:
			people = append(people, r)
			allHaveLetters = allHaveLetters && text != ""
		}
	}
	return people
}

// converted matches cells that a spreadsheet program has replaced: a date, which it makes of
// text such as 1-2, or an error value such as #REF!.
var converted = lazyregexp.New(`^(\d{4}-\d\d-\d\d[ T].*|\d\d?[./]\d\d?[./]\d{4}|\d\d?-(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)|#[A-Z][A-Z/0]+[!?]?)$`)

// person reads one row. The person's name is the callsign if there is one, else the name
// column, else the first and last name. "Surname, Name" in the name column is reordered.
func (l *List) person(r table.Row) (p Person, err error) {
	p.Line = r.Line
	names := map[string]string{}
	roleGiven := false // a column has said whether this is a guest
	for i, cell := range r.Cells {
		noValue, _ := placeholder(cell)
		switch c := l.Columns[i]; {
		case c.Use == ignored || cell == "":
		case noValue && c.Use != role && c.Use != guest:
			if cell != "-" || c.Use != group {
				l.note("line %d: %.40q in column %s is read as empty", r.Line, cell, c.Letter)
			}
		case converted().MatchString(cell):
			return p, fmt.Errorf("column %s has the date or formula error %.40q; format the column as text and type it again", c.Letter, cell)
		case c.Use == group:
			if err := l.addGroups(&p, c, cell); err != nil {
				return p, err
			}
		case c.Use == role || c.Use == guest:
			is, err := isGuest(c, cell)
			if err != nil {
				return p, err
			}
			if roleGiven && is != p.Guest {
				return p, errors.New("one column says guest and another member")
			}
			p.Guest, roleGiven = is, true
		default:
			names[c.Use] = cell
		}
	}
	p.Name = cmp.Or(names[callsign], names[name], strings.TrimSpace(names[first]+" "+names[last]))
	if p.Name == "" {
		return p, errors.New("the name is missing")
	}
	if surname, given, ok := strings.Cut(p.Name, ","); ok && p.Name == names[name] {
		if strings.Contains(given, ",") || surname == "" || slices.Contains([]string{"jr", "sr"}, word(given)) {
			return p, fmt.Errorf("%.40q is not clearly \"Surname, Name\"; write the name without commas", p.Name)
		}
		p.Name = strings.TrimSpace(given + " " + surname)
		if !l.reorderedName {
			l.reorderedName = true
			l.note("names with a comma are read as \"Surname, Name\": line %d is %.64s", r.Line, p.Name)
		}
	}
	return p, nil
}

// isGuest interprets a cell of a role column ("guest" or "member") or of a guest column (also
// "yes" or "no").
func isGuest(c Column, cell string) (bool, error) {
	key := typed.Fold(cell)
	if is, known := guestRoles[string(key)]; known {
		return is, nil
	}
	if c.Use == role {
		return false, fmt.Errorf("the role %.40q is not known: write member or guest, or nothing; if column %s means something else, rename it", cell, c.Letter)
	}
	if is, known := answers[string(key)]; known {
		return is, nil
	}
	return false, fmt.Errorf("%.40q in column %s does not say whether this is a guest: write yes or no", cell, c.Letter)
}

// addGroups adds the security groups that cell lists to p, except the default group. It fails
// if two different spellings would give the same group name.
func (l *List) addGroups(p *Person, c Column, cell string) error {
	for text := range strings.FieldsFuncSeq(cell, func(r rune) bool { return strings.ContainsRune(table.Separators+"/、，،", r) }) {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		spelling := hyphenated(text)
		if len(text) > 200 || len(p.Groups) > policy.MaxGroups || GroupName(text) == "" {
			return fmt.Errorf("%.40q cannot name a group: use a few words", text)
		}
		g := GroupName(text)
		if headings[word(c.Heading)] == unit && len(word(text)) < 2 { // the heading becomes part of the name, so that platoon 1 and squad 1 differ
			g = GroupName(word(c.Heading) + " " + text)
		}
		switch earlierSpelling, seen := l.spellings[g]; {
		case g == policy.Default:
			continue
		case seen && earlierSpelling != spelling:
			return fmt.Errorf("%.40q and %.40q would both be the group %s; spell them alike, or more differently", earlierSpelling, spelling, g)
		case !seen && g != spelling:
			l.note("%.40q is the group %s", text, g)
		}
		l.spellings[g] = spelling
		if !slices.Contains(p.Groups, g) {
			p.Groups = append(p.Groups, g)
		}
	}
	return nil
}
