package content

import "outrider/mesh/identity"

// A VerifyStep is a step of the key verification handshake. The numbers are the archive's.
type VerifyStep uint8

// The steps.
const (
	VerifyRequest VerifyStep = iota + 1
	VerifyRespond            // agrees, and requests the same in return
	VerifyAccept
	VerifyReject
	VerifyLater
)

var verifySteps = [...]string{"", "request", "respond", "accept", "reject", "later"}

// String is empty for what is no step.
func (s VerifyStep) String() string {
	if s > VerifyLater {
		return ""
	}
	return verifySteps[s]
}

// A Verification makes a Text a step of the handshake. It informs the reader and proves
// nothing: fingerprints are compared outside the network.
type Verification struct {
	Step VerifyStep         `cbor:"1,keyasint"`
	Key  identity.PublicKey `cbor:"2,keyasint,omitzero"` // with VerifyAccept: the reader's
}

func (v Verification) bytes() []byte {
	switch v.Step {
	case 0:
		return nil
	case VerifyAccept:
		return append([]byte{byte(v.Step)}, v.Key[:]...)
	}
	return []byte{byte(v.Step)}
}

// parseVerification ignores an unknown form, so that the text is still shown.
func parseVerification(b []byte) (v Verification) {
	if len(b) == 0 {
		return v
	}
	v.Step = VerifyStep(b[0])
	copy(v.Key[:], b[1:])
	if v.Step > VerifyLater || len(v.bytes()) != len(b) {
		return Verification{}
	}
	return v
}
