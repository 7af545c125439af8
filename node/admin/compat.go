package admin

// Released names: see node/COMPATIBILITY.md.

// Desk is the former name of Certifier.
//
// Deprecated: use [Certifier].
type Desk = Certifier

// DeskDeps is the former name of CertifierDeps.
//
// Deprecated: use [CertifierDeps].
type DeskDeps = CertifierDeps

// NewDesk is the former name of NewCertifier.
//
// Deprecated: use [NewCertifier].
func NewDesk(d CertifierDeps) *Certifier { return NewCertifier(d) }
