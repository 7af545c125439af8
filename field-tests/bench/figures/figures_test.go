package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestGeneratedFilesAreCurrent(t *testing.T) {
	t.Chdir("../../..")
	all, err := load(valuesFile)
	if err != nil {
		t.Fatal(err)
	}
	files, err := render(all)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s is out of date: run make figures (%v)", name, err)
		}
	}
	if _, err := render(all[1:]); err == nil {
		t.Error("a missing value was accepted")
	}
	if _, err := render(append(all, all[0])); err == nil {
		t.Error("a second value for one figure was accepted")
	}
}

const output = `commit: 0123abcd
cpu: Some CPU
BenchmarkPage/map-slow-2   	       1	  30.00 s/map	 5 other
BenchmarkPage/map-slow-2   	       1	  10.00 s/map
    page_test.go:12: BenchmarkPage/map-slow   	       1	  12.345 s/map
PASS
`

func recorded() values {
	return values{
		{metric{"Page/map-slow", "s/map"}, "25", "1", "2026-01-01", "old", "", "", ""},
		{metric{"Page/map", "s/map"}, "2", "1", "2026-01-01", "old", "", "", ""},
	}
}

func TestUpdateRecordsMedians(t *testing.T) {
	got, want := recorded(), recorded()
	want[0] = value{want[0].metric, "12.3", "3", "2027-02-03", "Some CPU", "0123abcd", "10", "30"}
	if err := got.update(output, time.Date(2027, 2, 3, 0, 0, 0, 0, time.UTC)); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	for _, bad := range []string{
		"",
		"commit: 0123abcd\nBenchmarkOther-2 1 5 s\n",
		output + "--- FAIL: BenchmarkPage\n",
		output + "commit: 4567ef01\n",
		strings.TrimPrefix(output, "commit: 0123abcd\n"),
	} {
		if got.update(bad, time.Time{}) == nil {
			t.Errorf("accepted %q", bad)
		}
	}
}

func TestSpreadNeedsARecordedRange(t *testing.T) {
	l := &lookup{all: recorded(), shown: make([]bool, 2)}
	l.all[0].least, l.all[0].most = "9.5", "1200"
	if got, err := l.spread("Page/map-slow", "s/map"); got != "9.5 to 1,200" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := l.spread("Page/map", "s/map"); err == nil {
		t.Errorf("a value without a range gave %q", got)
	}
}

func FuzzUpdate(f *testing.F) {
	f.Add(output)
	f.Add(output + "FAIL\n")
	f.Fuzz(func(t *testing.T, output string) {
		all := recorded()
		if err := all.update(output, time.Time{}); (err != nil) != slices.Equal(all, recorded()) {
			t.Errorf("values must change exactly when output is accepted: %v, %v", all, err)
		}
	})
}
