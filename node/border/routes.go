package border

import (
	"context"
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// Federation makes and ends agreements with other networks.
type Federation interface {
	Agreements(context.Context) wire.Agreements
	Offer(context.Context, wire.AgreementTerms) (wire.AgreementPaper, error)
	// Accept signs the other admin's offer, or that admin's answer to this network's offer.
	Accept(context.Context, wire.AgreementTerms) (wire.AgreementPaper, error)
	Part(context.Context, wire.AgreementTerms) (wire.Agreement, error)
}

// Routes returns the routes for agreements with other networks.
func Routes(f Federation) (t httpd.Table) {
	t.Handle("GET /v1/federation", httpd.Admins, func(w http.ResponseWriter, r *httpd.Request) error {
		httpd.WriteJSON(w, http.StatusOK, f.Agreements(r.Context()))
		return nil
	})
	t.Handle("POST /v1/federation/offer", httpd.Admins, onTerms(f.Offer))
	t.Handle("POST /v1/federation/accept", httpd.Admins, onTerms(f.Accept))
	t.Handle("POST /v1/federation/part", httpd.Admins, onTerms(f.Part))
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
