package doctor

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/node/api/wire"
)

const (
	minDamaged  = 10
	unheardSent = 10 // frames without an answer
)

func checkPacketRadios(_ context.Context, e Env) (out []Finding) {
	r := e.Running.Radio
	for _, s := range r.Silence.Silences {
		out = append(out, found("radio-silence", "links", s.LinksText(), "left", (time.Duration(s.ForS)*time.Second).String()))
	}
	for _, w := range r.Silence.Warnings {
		out = append(out, found("radio-silence-unsure", "problem", clause(w)))
	}
	for _, p := range r.Packet {
		out = append(out, checkPacketRadio(p)...)
	}
	return out
}

func checkPacketRadio(r wire.Radio) (out []Finding) {
	for _, p := range r.Problems {
		words := []string{"radio", r.Name, "problem", clause(p.Message), "fix", clause(p.Hint)}
		switch {
		case p.Fatal:
			out = append(out, found("radio-down", words...))
		case p.Disclosure:
			out = append(out, found("radio-discloses", words...))
		default:
			out = append(out, found("radio-setup", words...))
		}
	}
	switch {
	case !r.Up && !slices.ContainsFunc(r.Problems, func(p wire.RadioProblem) bool { return p.Fatal }):
		out = append(out, found("radio-down", "radio", r.Name, "problem", "it has not answered yet", "fix", "Check its power and cable"))
	case r.State == "budget-spent" && len(r.Waiting) > 0:
		out = append(out, found("radio-budget", "radio", r.Name, "airtime", r.AirtimeText(), "waiting", r.WaitingText()))
	case r.Damaged >= max(minDamaged, r.Received/2):
		out = append(out, found("radio-garbled", "radio", r.Name, "n", strconv.FormatUint(r.Damaged, 10)))
	case r.State == "ready" && r.Neighbours == 0 && r.Sent >= unheardSent:
		out = append(out, found("radio-alone", "radio", r.Name))
	}
	return out
}

func clause(sentence string) string { return strings.TrimSuffix(sentence, ".") }
