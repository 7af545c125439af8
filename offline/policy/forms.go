package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
)

// Limits of a report form.
const (
	maxFormFields  = 20
	maxFormChoices = 12
	maxFormLabel   = 40 // characters of a field's label or of a choice
)

var (
	formName  = lazyregexp.New(`^[\pL\pN][\pL\pN -]{0,23}$`)
	formLabel = lazyregexp.New(`^\pL[^:]*$`)

	builtInForms    = []string{"MEDEVAC", "SALUTE", "SITREP"}
	formPrecedences = []string{"routine", "priority", "immediate", "flash"}
)

// A Form is a report template that an admin has defined, in a line such as
//
//	LOGSTAT/priority: Water; Fuel=green|amber|red
type Form struct {
	Name       string // in upper case
	Precedence string
	Fields     []FormField
}

// A FormField is one line of a Form. Without Choices it takes any text.
type FormField struct {
	Label   string
	Choices []string
}

// Forms returns the report templates that the policy adds to the built-in ones.
func (s Switches) Forms() (forms []Form) {
	for _, line := range SplitLines(s.ReportForms) {
		if f, err := parseForm(line); err == nil {
			forms = append(forms, f)
		}
	}
	return forms
}

// Actors returns the names of those who must act on the user's reports of a form, with commas
// between them, or "".
func (s Switches) Actors(form string) string {
	for _, line := range SplitLines(s.MustAct) {
		if name, names, _ := strings.Cut(line, "="); strings.EqualFold(name, form) {
			return names
		}
	}
	return ""
}

func readMustAct(line string) (key, canonical string, err error) {
	form, list, _ := strings.Cut(line, "=")
	form = strings.ToUpper(strings.TrimSpace(form))
	var names []string
	for name := range strings.SplitSeq(list, ",") {
		names = append(names, strings.Join(strings.Fields(name), " "))
	}
	switch {
	case !formName().MatchString(form) || !oneLine(line, len(line)) || slices.Contains(names, ""):
		return "", "", errors.New("write a form and the names of people, such as MEDEVAC=Medic, Lead")
	case form == "SOS":
		return "", "", errors.New("an SOS always asks everybody")
	}
	return form, form + "=" + strings.Join(names, ", "), nil
}

func readForm(line string) (key, canonical string, err error) {
	f, err := parseForm(line)
	return f.Name, line, err
}

func parseForm(line string) (Form, error) {
	head, body, hasFields := strings.Cut(line, ":")
	name, precedence, _ := strings.Cut(head, "/")
	f := Form{Name: strings.ToUpper(strings.TrimSpace(name)), Precedence: cmp.Or(strings.ToLower(strings.TrimSpace(precedence)), "routine")}
	fields := strings.Split(strings.TrimSuffix(body, ";"), ";")
	switch {
	case !hasFields || !oneLine(line, len(line)) || !formName().MatchString(f.Name):
		return Form{}, errors.New("write a name of up to 24 letters or digits and then the fields, such as LOGSTAT/priority: Water; Fuel=green|amber|red")
	case slices.Contains(builtInForms, f.Name):
		return Form{}, fmt.Errorf("%s is built in: choose another name", f.Name)
	case !slices.Contains(formPrecedences, f.Precedence):
		return Form{}, errors.New("after the slash, write routine, priority, immediate or flash")
	case len(fields) > maxFormFields:
		return Form{}, fmt.Errorf("give a form at most %d fields", maxFormFields)
	}
	for _, text := range fields {
		field, err := parseFormField(text)
		if err != nil {
			return Form{}, err
		}
		if slices.ContainsFunc(f.Fields, func(other FormField) bool { return strings.EqualFold(other.Label, field.Label) }) {
			return Form{}, errors.New("give each field of a form its own label")
		}
		f.Fields = append(f.Fields, field)
	}
	return f, nil
}

func parseFormField(text string) (FormField, error) {
	label, choices, hasChoices := strings.Cut(text, "=")
	f := FormField{Label: strings.TrimSpace(label)}
	if !oneLine(f.Label, maxFormLabel) || !formLabel().MatchString(f.Label) {
		return f, fmt.Errorf("begin a field's label with a letter, and give it at most %d characters and no colon", maxFormLabel)
	}
	if !hasChoices {
		return f, nil
	}
	for choice := range strings.SplitSeq(choices, "|") {
		choice = strings.Join(strings.Fields(choice), " ")
		if !oneLine(choice, maxFormLabel) || len(f.Choices) == maxFormChoices || slices.Contains(f.Choices, choice) {
			return f, fmt.Errorf("give a field up to %d different choices of 1 to %d characters, with | between them", maxFormChoices, maxFormLabel)
		}
		f.Choices = append(f.Choices, choice)
	}
	return f, nil
}
