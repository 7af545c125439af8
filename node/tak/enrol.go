package tak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"outrider/atak"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/typed"
	"outrider/store/keep"
)

var _ ATAK = (*Bridge)(nil)

var errOff = fmt.Errorf("the TAK bridge is off: %w", ErrATAKOff)

// A refusal is an error with a hint on what to do. It wraps an error class that the API knows.
type refusal struct {
	class      error
	text, hint string
}

func (e *refusal) Error() string { return e.text }
func (e *refusal) Hint() string  { return e.hint }
func (e *refusal) Unwrap() error { return e.class }

// Enroll issues a certificate for a hosted user and returns the connection package. The user's
// password is needed only here: it unlocks the user's keys, so that a copy of them can be
// encrypted with the certificate's secret.
func (b *Bridge) Enroll(ctx context.Context, e NewTAKClient) ([]byte, TAKClient, error) {
	at, err := b.enrolment(e.Host, e.Layout)
	if err != nil {
		return nil, TAKClient{}, err
	}
	g, err := b.grant(ctx, e)
	if err != nil {
		return nil, TAKClient{}, err
	}
	profile, _ := b.profile(g.user) // only listing the profile's maps can fail, and a connection package includes no maps
	at.Credential = g.cred
	at.Callsign = g.name
	at.Profile = &profile
	ca, err := b.caFor(at.Host)
	if err != nil {
		return nil, TAKClient{}, err
	}
	pkg, err := ca.ConnectionPackage(at)
	if err == nil {
		err = b.keep(g)
	}
	if err != nil {
		return nil, TAKClient{}, err
	}
	made := g.client()
	made.Host, made.OtherHosts = at.Host, strings.Join(b.node.otherHosts(at.Host), " ")
	return pkg, made, nil
}

// A grant holds a user's keys, encrypted with the secret of a certificate that is not active yet.
type grant struct {
	cred     atak.Credential
	user     identity.UserID
	name     string
	wrap     []byte // the user's keys, encrypted with the certificate's secret
	keystore []byte // the keystore that the password unlocked
}

func (g grant) client() TAKClient {
	return TAKClient{ID: g.cred.Serial, User: g.user, Name: g.name, Since: time.Now()}
}

// grant unlocks the requested user's keys with the password, and prepares a grant for a new
// certificate.
func (b *Bridge) grant(ctx context.Context, e NewTAKClient) (grant, error) {
	hosted := b.node.Chat.Hosted()
	found := typed.Named(hosted, func(h chat.Hosted) string { return h.Name }, e.Name)
	if at := slices.IndexFunc(hosted, func(h chat.Hosted) bool { return h.User.String() == e.Name }); at >= 0 {
		found = hosted[at : at+1]
	}
	if len(found) > 1 {
		return grant{}, &refusal{chat.ErrAmbiguous, "several users of this node have that name: use the id", "outrider status lists the users of this node"}
	}
	if len(found) == 0 {
		return grant{}, &refusal{chat.ErrNotFound, "no user of that name has their keys on this node", "outrider status lists the users of this node; enrol other users on their own nodes"}
	}
	who := found[0]
	sealed, err := b.node.Users.Keystore(who.User)
	if err != nil {
		return grant{}, err
	}
	keys, err := b.node.Chat.OpenKeys(ctx, who.User, e.Password)
	if err != nil {
		return grant{}, err
	}
	cred, err := atak.NewCredential(atak.PersonID(who.User.String()))
	if err != nil {
		return grant{}, err
	}
	wrap, err := chat.WrapKeys(who.User, cred.Secret, keys)
	if err != nil {
		return grant{}, err
	}
	return grant{cred, who.User, who.Name, wrap, sealed}, nil
}

// keep activates a grant's certificate by storing the encrypted keys.
func (b *Bridge) keep(g grant) error {
	if err := home.Introduce(b.clientPath(g.cred.Serial), g.cred.Secret); err != nil {
		return err
	}
	err := keep.Replace(b.clientPath(g.cred.Serial), append(g.user[:], g.wrap...))
	if err == nil && b.node.Issued != nil {
		b.node.Issued(g.user)
	}
	return err
}

// clientHost returns the host to which clients should connect: the requested one, or else the best
// of clientHosts.
func (b *Bridge) clientHost(asked string) (string, error) {
	if asked != "" {
		if err := atak.CheckHost(asked); err != nil {
			return "", fmt.Errorf("%v: %w", err, chat.ErrInvalid)
		}
		return asked, nil
	}
	if hosts := b.node.clientHosts(); len(hosts) > 0 {
		return hosts[0], nil
	}
	return "", fmt.Errorf("this machine has no IPv4 address or host name that clients could be told of; name one with --address: %w", chat.ErrInvalid)
}

// enrolment returns the address and layout for a client's package.
func (b *Bridge) enrolment(host, layout string) (atak.Enrolment, error) {
	if b == nil {
		return atak.Enrolment{}, errOff
	}
	if err := atak.Layout(layout).Check(); err != nil {
		return atak.Enrolment{}, fmt.Errorf("%v: %w", err, chat.ErrInvalid)
	}
	host, err := b.clientHost(host)
	stream, _ := b.node.Settings.ATAKAddrs()
	return atak.Enrolment{Node: strings.TrimSpace(b.node.Node.Short()), Host: host, StreamPort: stream.Port(), Layout: atak.Layout(layout)}, err
}

// caFor returns the CA with the name constraints for a client that dials host.
func (b *Bridge) caFor(host string) (*atak.CA, error) {
	stream, _ := b.node.Settings.ATAKAddrs()
	return b.ca.ConstrainedFor(host, b.node.hostsOf(stream.Addr().AsSlice()))
}

// serialLength is the length of a certificate's serial number in hexadecimal, which is the name
// of its client file. Files with names of another length are not client files.
const serialLength = 32

// Clients lists the valid certificates.
func (b *Bridge) Clients(context.Context) ([]TAKClient, error) {
	if b == nil {
		return nil, errOff
	}
	list, err := os.ReadDir(b.clientPath(""))
	if err != nil {
		return nil, fmt.Errorf("list TAK clients: %w", err)
	}
	var out []TAKClient
	gateway, _ := b.gatewayCredential()
	for _, d := range list {
		info, err := d.Info()
		raw, rerr := os.ReadFile(b.clientPath(d.Name()))
		if err != nil || rerr != nil || len(raw) < 16 || len(d.Name()) != serialLength {
			continue // gone meanwhile, or half written
		}
		id := identity.UserID(raw[:16])
		c := TAKClient{ID: d.Name(), User: id, Since: info.ModTime(), Gateway: d.Name() == gateway.Serial}
		if u, ok := b.node.Roster.User(id); ok {
			c.Name = u.Name
		}
		out = append(out, c)
	}
	return out, nil
}

// Withdraw invalidates a certificate and disconnects all of its user's clients. Clients that
// have another certificate reconnect.
func (b *Bridge) Withdraw(_ context.Context, id string) error {
	if b == nil {
		return errOff
	}
	raw, err := os.ReadFile(b.clientPath(id))
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(raw) < 16 {
		return fmt.Errorf("no such TAK client: %w", chat.ErrNotFound)
	}
	if err != nil {
		return fmt.Errorf("withdraw TAK client: %w", err)
	}
	err = errors.Join(home.Disinherit(b.clientPath(id)), keep.SyncDir(b.clientPath("")))
	if err != nil {
		return fmt.Errorf("withdraw TAK client: %w", err)
	}
	if gateway, _ := b.gatewayCredential(); gateway.Serial == id {
		err = keep.Erase(b.gatewayPath(), b.node.Shelf)
	}
	if b.srv != nil { // see Credentials
		b.srv.Withdraw(atak.PersonID(identity.UserID(raw[:16]).String()), id)
	}
	return err
}
