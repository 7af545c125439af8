package main

import (
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A metric is a benchmark's name and one of the units that it reports.
type metric struct{ benchmark, unit string }

// A value is the latest measurement of a metric. Its number is text because one that
// was copied from a test's log may be a range.
type value struct {
	metric
	number, runs, date, cpu string
	commit                  string // that was measured; empty if it was not recorded
	least, most             string // among the runs; empty if they were not recorded
}

type values []value

var columns = []string{"benchmark", "unit", "value", "runs", "date", "cpu", "commit", "least", "most"}

func load(name string) (values, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(rows) == 0 || !slices.Equal(rows[0], columns) {
		return nil, fmt.Errorf("%s: the columns must be %v", name, columns)
	}
	var all values
	for _, r := range rows[1:] {
		all = append(all, value{metric{r[0], r[1]}, r[2], r[3], r[4], r[5], r[6], r[7], r[8]})
	}
	return all, nil
}

func (all values) csv() (string, error) {
	rows := [][]string{columns}
	for _, v := range all {
		rows = append(rows, []string{v.benchmark, v.unit, v.number, v.runs, v.date, v.cpu, v.commit, v.least, v.most})
	}
	var b strings.Builder
	err := csv.NewWriter(&b).WriteAll(rows)
	return b.String(), err
}

var (
	// A test that plays its cases in child processes logs their lines after a prefix.
	resultLine  = regexp.MustCompile(`(?m)(?:^| )Benchmark(\S+?)(?:-\d+)?[ \t]+\d+[ \t]+(.*)$`)
	cpuLine     = regexp.MustCompile(`(?m)^cpu: (.*\S)`)
	commitLine  = regexp.MustCompile(`(?m)^commit: (\S+)`)
	failureLine = regexp.MustCompile(`(?m)^\s*(--- FAIL|FAIL|panic:)`)
)

// update records the median and range of each known metric in the output of `make bench`, or of
// tests that print their figures in the same format.
func (all values) update(output string, now time.Time) error {
	if failureLine.MatchString(output) {
		return errors.New("a benchmark failed, so nothing was recorded")
	}
	cpu := "unknown processor"
	if m := cpuLine.FindStringSubmatch(output); m != nil {
		cpu = m[1]
	}
	commits := commitLine.FindAllStringSubmatch(output, -1)
	if len(commits) == 0 || slices.ContainsFunc(commits, func(m []string) bool { return m[1] != commits[0][1] }) {
		return errors.New("the output must name exactly one commit, as that of make bench does")
	}
	measured, found := samples(output), false
	for i, v := range all {
		if runs := measured[v.metric]; len(runs) > 0 {
			slices.Sort(runs)
			median := runs[(len(runs)-1)/2]/2 + runs[len(runs)/2]/2
			all[i] = value{
				metric: v.metric, number: rounded(median), least: rounded(runs[0]), most: rounded(runs[len(runs)-1]),
				runs: strconv.Itoa(len(runs)), date: now.Format(time.DateOnly), cpu: cpu, commit: commits[0][1],
			}
			found = true
		}
	}
	if !found {
		return errors.New("no result matches a row of values.csv")
	}
	return nil
}

func samples(output string) map[metric][]float64 {
	found := map[metric][]float64{}
	for _, m := range resultLine.FindAllStringSubmatch(output, -1) {
		for pair := range slices.Chunk(strings.Fields(m[2]), 2) {
			if x, err := strconv.ParseFloat(pair[0], 64); err == nil && len(pair) == 2 {
				key := metric{m[1], pair[1]}
				found[key] = append(found[key], x)
			}
		}
	}
	return found
}

// rounded keeps three significant digits, or all that precede the decimal point.
func rounded(x float64) string {
	if math.Abs(x) >= 100 {
		return strconv.FormatFloat(x, 'f', 0, 64)
	}
	return strconv.FormatFloat(x, 'g', 3, 64)
}
