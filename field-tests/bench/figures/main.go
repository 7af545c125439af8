// Figures generates FIGURES.md and the README's table of figures from values.csv and
// pages.tmpl. Its arguments name files of benchmark output, whose medians and ranges replace the
// recorded values first. Run it from the top of the repository, as `make figures` does.
package main

import (
	"fmt"
	"log"
	"os"
	"time"
)

const valuesFile = "field-tests/bench/figures/values.csv"

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:]); err != nil {
		log.Fatal("figures: ", err)
	}
}

func run(outputs []string) error {
	all, err := load(valuesFile)
	if err != nil {
		return err
	}
	for _, name := range outputs {
		output, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := all.update(string(output), time.Now()); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	files, err := render(all)
	if err != nil {
		return err
	}
	if files[valuesFile], err = all.csv(); err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
