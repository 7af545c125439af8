package packetradio

import (
	"context"
	"fmt"
	"slices"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/transport/modem"
)

// Audit reads the settings of a radio's device, and gives those in fix their safe values.
// It can take a minute, because the device may restart.
func (s *Service) Audit(ctx context.Context, name string, fix []string) (wire.RadioAudit, error) {
	r := s.find(name)
	if r == nil {
		return wire.RadioAudit{}, errNoRadio
	}
	changed, problem := r.modem.Audit(ctx, fix)
	if problem != nil {
		return wire.RadioAudit{}, conflict(problem.Fix, "%s", problem.What)
	}
	if len(changed) > 0 {
		s.d.Log.Info("a radio's device was given safe settings", "kind", r.Kind, "settings", changed)
	}
	out := wire.RadioAudit{Radio: s.view(r), Findings: []wire.RadioFinding{}, Changed: httpd.OrEmpty(changed)}
	for _, f := range r.modem.Status().Findings {
		out.Findings = append(out.Findings, wire.RadioFinding{Level: f.Level.String(), Code: f.Code, Setting: f.Setting, Message: f.What, Hint: f.Fix, Safe: f.Safe})
	}
	return out, nil
}

// problems lists what the operator should act on, the most serious first.
func problems(radio string, st modem.Status) (list []wire.RadioProblem) {
	if p := st.Problem; p != nil && !slices.ContainsFunc(st.Findings, func(f modem.Finding) bool { return f.Problem == *p }) {
		list = append(list, wire.RadioProblem{Code: p.Code, Message: p.What, Hint: p.Fix, Fatal: true})
	}
	for _, f := range st.Findings {
		if f.Safe != "" {
			f.Fix += fmt.Sprintf(" `outrider radio audit %s` shows all such changes, and makes them with --fix.", radio)
		}
		if f.Level != modem.Note {
			list = append(list, wire.RadioProblem{Code: f.Code, Message: f.What, Hint: f.Fix, Fatal: f.Level == modem.Fatal, Disclosure: f.Level == modem.Disclosure})
		}
	}
	for _, p := range st.Warnings {
		list = append(list, wire.RadioProblem{Code: p.Code, Message: p.What, Hint: p.Fix})
	}
	return list
}

// statusWarning returns the code of the warning that all users get about a radio's disclosures, if any.
func statusWarning(findings []modem.Finding) (code string) {
	for _, f := range findings {
		switch {
		case f.Code == modem.PublicPosition:
			return "radio_position"
		case f.Level == modem.Disclosure:
			code = "radio_discloses"
		}
	}
	return code
}
