package archivecmd

import (
	"fmt"
	"slices"

	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
)

// checkNames rejects a query for a user or conversation that the archive does not know.
func checkNames(cast *inquiry.Cast, o compliance.Options, q inquiry.Query) error {
	unknown, err := cast.Unknown(o, q)
	if err != nil {
		return archiveError(err)
	}
	if len(unknown) == 0 {
		return nil
	}
	kind := "conversation"
	if slices.Contains(q.People, unknown[0]) {
		kind = "user"
	}
	return &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "no " + kind + " in the archive is called " + cli.Shorten(unknown[0]),
		Next: "outrider archive log " + cli.OneWord(o.Dir) + " network"}
}

// damageList collects the first damage that a command meets while it reads an archive.
type damageList []compliance.Finding

func (d *damageList) add(f compliance.Finding) {
	const maxListed = 20
	if len(*d) < maxListed && !slices.Contains(*d, f) {
		*d = append(*d, f)
	}
}

// report prints the list on standard error, and returns a failure unless it is empty.
func (d *damageList) report(a *cli.App, o compliance.Options) error {
	if len(*d) == 0 {
		return nil
	}
	for _, f := range *d {
		_, _ = fmt.Fprintf(a.Err, "%s: %s: %s\n", cli.Clean(f.File), f.Code, f.Text)
	}
	return &cli.Failure{Exit: cli.ExitFault, Code: "not_sound", Message: "the archive is damaged, so this result may be wrong or incomplete",
		Next: "outrider archive verify " + cli.OneWord(o.Dir)}
}

// noteMissingFile reports whether the archive lacks a record's attachment, and says so on standard error.
func noteMissingFile(a *cli.App, o compliance.Options, r *compliance.Record) bool {
	missing := r.X().File == "missing" || o.CopyDeleted(r)
	if missing {
		_, _ = fmt.Fprintf(a.Err, "note: the attachment of record %d is not in the archive\n", r.X().N)
	}
	return missing
}
