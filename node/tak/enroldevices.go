package tak

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"

	"outrider/atak/enrol"
	"outrider/mesh/identity"
	"outrider/node/api/devices"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

var _ devices.Bridge = (*Bridge)(nil)

// requestOf converts a request from its API form.
func requestOf(c wire.NewTAKClient) NewTAKClient {
	return NewTAKClient{Name: c.Name, Password: []byte(c.Password), Host: c.Host, Layout: c.Layout}
}

// Devices lists a user's certificates.
func (b *Bridge) Devices(ctx context.Context, user identity.UserID) (wire.TAKDevices, error) {
	out := wire.TAKDevices{Enabled: b != nil, Clients: []wire.TAKClient{}}
	if b == nil {
		return out, nil
	}
	all, err := b.Clients(ctx)
	slices.SortFunc(all, func(a, b TAKClient) int { return a.Since.Compare(b.Since) })
	for _, c := range all {
		if c.User == user {
			out.Clients = append(out.Clients, c.Wire())
		}
	}
	return out, err
}

// Forget withdraws a certificate if it is the user's.
func (b *Bridge) Forget(ctx context.Context, user identity.UserID, id string) error {
	own, err := b.Devices(ctx, user)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(own.Clients, func(c wire.TAKClient) bool { return c.ID == id }) {
		return fmt.Errorf("no such TAK client: %w", chat.ErrNotFound)
	}
	return b.Withdraw(ctx, id)
}

// Trust returns the package that makes a client trust this node before it enrols.
func (b *Bridge) Trust(host, layout string) ([]byte, error) {
	e, err := b.enrolment(host, layout)
	if err != nil {
		return nil, err
	}
	ca, err := b.caFor(e.Host)
	if err != nil {
		return nil, err
	}
	return ca.TrustPackage(e)
}

// Package is like Enroll, with the web app's types.
func (b *Bridge) Package(ctx context.Context, c wire.NewTAKClient) (wire.TAKPackage, error) {
	pkg, made, err := b.Enroll(ctx, requestOf(c))
	return wire.TAKPackage{ID: made.ID, Package: pkg, Host: made.Host}, err
}

// Invite returns a one-time password with which a user's client can enrol. Until the password
// is used, the certificate's secret and the keys encrypted with that secret exist only in
// memory.
func (b *Bridge) Invite(ctx context.Context, c wire.NewTAKClient) (wire.TAKInvitation, error) {
	e, err := b.enrolment(c.Host, c.Layout)
	if err != nil {
		return wire.TAKInvitation{}, err
	}
	g, err := b.grant(ctx, requestOf(c))
	if err != nil {
		return wire.TAKInvitation{}, err
	}
	ca, err := b.caFor(e.Host)
	if err != nil {
		return wire.TAKInvitation{}, err
	}
	server, err := b.enrolmentCertificate(e.Host)
	if err != nil {
		return wire.TAKInvitation{}, err
	}
	trust, err := ca.TrustPackage(e)
	if err != nil {
		return wire.TAKInvitation{}, err
	}
	profile := func() ([]byte, error) { return b.enrolmentProfile(g, e.Host) }
	password, at, err := b.door.Invite(enrol.Invitation{For: g.user.String(), ServerFor: server, CA: ca.Certificate(), Profile: profile, Issue: func(key crypto.PublicKey) (*x509.Certificate, error) {
		if !b.grantIsValid(g) {
			return nil, enrol.ErrVoid
		}
		cert, err := ca.Sign(g.cred, key)
		if err != nil {
			return nil, err
		}
		found, err := b.invited.spend(g.user, g.cred.Serial, func() error { return b.keep(g) })
		if !found {
			return nil, enrol.ErrVoid
		}
		return cert, err
	}})
	if err != nil {
		return wire.TAKInvitation{}, fmt.Errorf("%w: %v", ErrATAKPort, err)
	}
	expires := wire.At(b.node.Now().Add(enrol.Life))
	b.invited.put(g.user, wire.Credential{ID: g.cred.Serial, Kind: wire.CredentialEnrolment, Expires: expires})
	return wire.TAKInvitation{
		ID: g.cred.Serial, Name: g.name, Token: password, Host: e.Host, Port: at.(*net.TCPAddr).Port, Expires: expires, Trust: trust, OtherHosts: b.node.otherHosts(e.Host),
		Link: enrol.Link(e.Host, e.StreamPort, g.name, password), ITAK: enrol.ITAK("Outrider "+e.Node, e.Host, e.StreamPort),
	}, nil
}

// enrolmentCertificate returns what the enrolment port presents to a client that dials host.
func (b *Bridge) enrolmentCertificate(host string) (func(*tls.ClientHelloInfo) (*tls.Certificate, error), error) {
	hosts := append(b.node.hostsOf(b.node.Settings.ATAKEnrollAddr().Addr().AsSlice()), host)
	conf, err := b.ca.TLSConfig(hosts, false)
	if err != nil {
		return nil, err
	}
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		cert, err := conf.GetCertificate(hello)
		if err != nil || cert.Leaf.VerifyHostname(host) == nil {
			return cert, err
		}
		// The connection does not show that the client dialled a forwarded address.
		local, _, _ := net.SplitHostPort(hello.Conn.LocalAddr().String())
		forwarded, err := b.ca.ServerCertificate([]string{host, local})
		return &forwarded, err
	}, nil
}

// grantIsValid reports whether the user may still act, and has not changed the password since the grant
// was made.
func (b *Bridge) grantIsValid(g grant) bool {
	sealed, err := b.node.Users.Keystore(g.user)
	return err == nil && slices.Equal(sealed, g.keystore) && b.permitted(g.user) == nil
}
