package api

import (
	"context"
	"net/http"

	"outrider/node/api/wire"
)

// Federation makes and ends agreements with other networks.
type Federation interface {
	Agreements(context.Context) wire.Agreements
	Offer(context.Context, wire.AgreementTerms) (wire.AgreementPaper, error)
	// Accept signs the other admin's offer, or their answer to ours.
	Accept(context.Context, wire.AgreementTerms) (wire.AgreementPaper, error)
	Part(context.Context, wire.AgreementTerms) (wire.Agreement, error)
}

// ServeFederation adds the calls of outrider federation.
func ServeFederation(f Federation) Feature {
	return func(m *router) {
		m.operator("GET /v1/federation", func(w http.ResponseWriter, r *http.Request) error {
			writeJSON(w, http.StatusOK, f.Agreements(r.Context()))
			return nil
		})
		m.operator("POST /v1/federation/offer", onTerms(f.Offer))
		m.operator("POST /v1/federation/accept", onTerms(f.Accept))
		m.operator("POST /v1/federation/part", onTerms(f.Part))
	}
}

func onTerms[T any](do func(context.Context, wire.AgreementTerms) (T, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		var in wire.AgreementTerms
		if err := decodeJSON(r, &in); err != nil {
			return err
		}
		if len(in.AdminPassword) > maxPassword {
			return badRequest("a password has at most %d bytes", maxPassword)
		}
		out, err := do(r.Context(), in)
		if err == nil {
			writeJSON(w, http.StatusOK, out)
		}
		return err
	}
}
