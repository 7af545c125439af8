package border

import (
	"context"
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Federation makes and ends agreements with other networks. One network's admin makes an offer.
// The other network's admin accepts it, which produces an answer. The first admin then accepts
// that answer.
type Federation interface {
	Agreements(context.Context) wire.Agreements
	// Offer signs this network's half of an agreement, and returns it as text for the other admin.
	Offer(context.Context, wire.AgreementTerms) (wire.AgreementPaper, error)
	// Accept signs the other admin's offer, or that admin's answer to this network's offer. In
	// the first case the result has Answers set to true, and holds the answer to send back.
	Accept(context.Context, wire.AgreementTerms) (wire.AgreementPaper, error)
	// Part permanently ends the agreement with a network.
	Part(context.Context, wire.AgreementTerms) (wire.Agreement, error)
}

// Routes returns the routes for agreements with other networks.
func Routes(f Federation) (t httpd.Table) {
	t.Handle("GET /v1/federation", httpd.Admins, func(w http.ResponseWriter, r *httpd.Request) error {
		httpd.WriteJSON(w, http.StatusOK, f.Agreements(r.Context()))
		return nil
	}).Describe(httpd.Doc{
		Summary: "List federation agreements", Response: wire.Agreements{},
		Text: "Returns in `agreements` the newest agreement with each network: `name`, `state`, `code`, `until`, `ours`, " +
			"`theirs` and `border_here`. Each side has `network`, `name`, `groups`, `people`, `archived`, `border`, " +
			"`addresses` and `until`. `state` is `in_force` while the agreement holds. The final states are `ended` (its " +
			"time ran out), `parted` (this network ended it), `they_parted`, `signer_removed` and `border_revoked`. The " +
			"states `archive_changed`, `archive_outdated`, `too_many` and `policies_lost` only suspend it. The " +
			"federation gateway adds `contact`, `last_contact`, `sent_bytes`, `received_bytes`, `port_busy`, and `untold` " +
			"while the other gateway has not confirmed the end of the agreement.",
	})
	t.Handle("POST /v1/federation/offer", httpd.Admins, onTerms(f.Offer)).Describe(httpd.Doc{
		Summary: "Offer federation", Request: wire.AgreementTerms{}, Response: wire.AgreementPaper{},
		Text: "Takes `admin_password`, `groups`, `for_s` and optionally `addresses`. Returns `ours`, the signed offer as " +
			"`paper`, and its verification code as `paper_code`.",
	})
	t.Handle("POST /v1/federation/accept", httpd.Admins, onTerms(f.Accept)).Describe(httpd.Doc{
		Summary: "Accept a federation offer", Request: wire.AgreementTerms{}, Response: wire.AgreementPaper{},
		Text: "Takes `admin_password`, an offer or answer as `paper`, its `code`, and optionally a `name` for the other " +
			"network. With an offer it also takes the fields of `POST /v1/federation/offer`. Returns `name`, `ours`, `theirs` " +
			"and `code`. For an offer, `answers` is true and `paper` is the answer to send back. `dry_run` needs neither code nor " +
			"password, and signs nothing.",
	})
	t.Handle("POST /v1/federation/part", httpd.Admins, onTerms(f.Part)).Describe(httpd.Doc{
		Summary: "End a federation agreement", Request: wire.AgreementTerms{}, Response: wire.Agreement{},
		Text: "Takes `admin_password` and `name`, and returns the agreement.",
	})
	return t
}

func onTerms[T any](do func(context.Context, wire.AgreementTerms) (T, error)) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.AgreementTerms
		if err := r.Decode(&in); err != nil {
			return err
		}
		if len(in.AdminPassword) > httpd.MaxPassword {
			return httpd.BadRequest("a password has at most %d bytes", httpd.MaxPassword)
		}
		out, err := do(r.Context(), in)
		if err == nil {
			httpd.WriteJSON(w, http.StatusOK, out)
		}
		return err
	}
}
