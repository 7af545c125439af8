package main

import (
	_ "embed"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
)

//go:embed pages.tmpl
var pages string

var readmeTable = regexp.MustCompile(`(?s)<!-- make figures -->\n.*<!-- end -->\n`)

// render returns the generated files by path.
func render(all values) (map[string]string, error) {
	l := &lookup{all: all, shown: make([]bool, len(all))}
	t, err := template.New("page").Funcs(template.FuncMap{
		"v": l.number, "per": l.scaled, "spread": l.spread, "measured": l.measured,
	}).Parse(pages)
	if err != nil {
		return nil, err
	}
	var page, table strings.Builder
	if err := t.Execute(&page, nil); err != nil {
		return nil, err
	}
	if i := slices.Index(l.shown, false); i >= 0 {
		return nil, fmt.Errorf("pages.tmpl does not show %v, or values.csv has it twice", all[i].metric)
	}
	if err := t.ExecuteTemplate(&table, "readme", nil); err != nil {
		return nil, err
	}
	readme, err := os.ReadFile("README.md")
	if err != nil {
		return nil, err
	}
	if !readmeTable.Match(readme) {
		return nil, fmt.Errorf("README.md has no section that matches %s", readmeTable)
	}
	return map[string]string{
		"field-tests/bench/FIGURES.md": page.String(),
		"README.md":                    readmeTable.ReplaceAllLiteralString(string(readme), table.String()),
	}, nil
}

// A lookup gives the template its values and tracks where they came from.
type lookup struct {
	all     values
	shown   []bool
	sources []string // of the values shown since the last call of measured
}

func (l *lookup) number(benchmark, unit string) (string, error) {
	return l.scaled(1, benchmark, unit)
}

// scaled returns a value in a larger unit, with thousands separators.
func (l *lookup) scaled(divisor float64, benchmark, unit string) (string, error) {
	v, err := l.show(benchmark, unit)
	if err != nil {
		return "", err
	}
	text := v.number
	if divisor != 1 {
		x, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return "", err
		}
		text = rounded(x / divisor)
	}
	return withSeparators(text), nil
}

// spread returns the least and the greatest result among a value's runs.
func (l *lookup) spread(benchmark, unit string) (string, error) {
	v, err := l.show(benchmark, unit)
	if err != nil {
		return "", err
	}
	if v.least == "" || v.most == "" {
		return "", fmt.Errorf("values.csv has no range for %s of %s: measure it again", unit, benchmark)
	}
	return withSeparators(v.least) + " to " + withSeparators(v.most), nil
}

// show finds a value, and notes that the page shows it.
func (l *lookup) show(benchmark, unit string) (value, error) {
	i := slices.IndexFunc(l.all, func(v value) bool { return v.metric == metric{benchmark, unit} })
	if i < 0 {
		return value{}, fmt.Errorf("values.csv has no %s of %s", unit, benchmark)
	}
	v := l.all[i]
	l.shown[i] = true
	when := v.date
	if v.commit != "" {
		when += " on " + v.commit
	}
	l.sources = append(l.sources, fmt.Sprintf("%s, %s, n=%s", when, v.cpu, v.runs))
	return v, nil
}

// withSeparators groups the digits of a whole number, and leaves other text as it is.
func withSeparators(text string) string {
	if _, err := strconv.ParseUint(text, 10, 64); err == nil {
		for at := len(text) - 3; at > 0; at -= 3 {
			text = text[:at] + "," + text[at:]
		}
	}
	return text
}

// measured says when, where and how often the values since its last call were measured.
func (l *lookup) measured() string {
	slices.Sort(l.sources)
	text := strings.Join(slices.Compact(l.sources), "; ")
	l.sources = nil
	return "<sub>Measured " + text + ".</sub>"
}
