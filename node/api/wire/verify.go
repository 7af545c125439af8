package wire

// A VerifyStep is the body of POST /v1/users/{id}/verify.
type VerifyStep struct {
	Step        string `json:"step"`        // request, respond, accept, reject or later
	Fingerprint string `json:"fingerprint"` // of the other user, as it was shown
}
