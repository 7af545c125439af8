// Package sso has an OpenID Connect provider confirm who a person is. Start with [New], which
// returns the [Client].
//
// It uses the device authorization grant (RFC 8628) with PKCE, as a public client: nodes have no stable
// address to redirect to, and a client secret would be on every one of them. No token is kept.
package sso

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/time/rate"

	"outrider/mesh/egress"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/policy"
)

const (
	maxFlows       = 128
	maxSourceFlows = 4
	flowLife       = 10 * time.Minute
	maxResponse    = 256 << 10
	timeout        = 20 * time.Second

	// marker ends the id of every user whom a provider enrolled.
	marker = "oidc"
)

var (
	errOff     = refusal(http.StatusConflict, "sso_off", "this network has no single sign-on", "an admin sets the policy option --sso-provider")
	errPending = refusal(http.StatusConflict, "sso_pending", "the identity provider has not confirmed you yet", "sign in there first, then try again")
	errRefused = refusal(http.StatusForbidden, "sso_refused", "this sign-on was refused or has expired", "start again")
	errToken   = refusal(http.StatusForbidden, "sso_refused", "the identity provider's ID token is not valid", "check this node's clock and the client id, then start again")
	errBusy    = refusal(http.StatusServiceUnavailable, "busy", "too many sign-ons are in progress", "try again in a minute")
)

func refusal(status int, code, message, hint string) error {
	return &wire.Error{Status: status, Code: code, Message: message, Hint: hint}
}

// unreachable logs the cause, and names only the step: the provider's answer is not for anonymous callers.
func (c *Client) unreachable(step string, cause error) error {
	c.logFailure(step, cause)
	return refusal(http.StatusBadGateway, "sso_unreachable", "the identity provider cannot be used from this node: "+step+" failed",
		"within the grace period your password is enough; an admin finds the reason in this node's log")
}

// userID derives the id from the provider's subject, so that all nodes agree on it without a
// table, and no name that the provider reports can take over another account.
func userID(network identity.NetworkID, issuer, subject string) (id identity.UserID) {
	sum := sha256.Sum256(fmt.Appendf(network[:], "sso user\x00%s\x00%s", issuer, subject))
	copy(id[:], sum[:])
	copy(id[len(id)-len(marker):], marker)
	return id
}

// Enrolled reports whether a user was enrolled through a provider.
func Enrolled(user identity.UserID) bool { return strings.HasSuffix(string(user[:]), marker) }

// A Person is somebody whom the provider has confirmed.
type Person struct {
	User identity.UserID
	Name string
}

// A Client holds the sign-ons in progress. It is safe for concurrent use.
type Client struct {
	network identity.NetworkID
	setting func() string // policy.Switches.SSOProvider
	now     func() time.Time
	calls   *rate.Limiter // anybody can make the node call the provider
	log     *slog.Logger
	entries *rate.Limiter // of the log

	mu    sync.Mutex
	flows []*flow // oldest first
}

type flow struct {
	key             [32]byte // hash of its id
	source, setting string
	began           time.Time
	provider        *oidc.Provider
	config          oauth2.Config
	deviceCode      string
	verifier        string // PKCE (RFC 7636)

	mu     sync.Mutex // a device code can be exchanged once
	person Person
}

// New returns a client that makes no connection until somebody begins a sign-on.
func New(network identity.NetworkID, setting func() string, now func() time.Time, log *slog.Logger) *Client {
	return &Client{network: network, setting: setting, now: now, calls: rate.NewLimiter(2, 30), log: log, entries: rate.NewLimiter(rate.Every(time.Minute), 10)}
}

// transport refuses plain HTTP, also after a redirect, and bounds responses.
type transport struct{}

func (transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !policy.SecureURL(r.URL) {
		return nil, errors.New("sso: the provider names an address without TLS")
	}
	resp, err := (&http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: egress.ProxyDialer().DialContext, DisableKeepAlives: true}).RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	}
	return resp, err
}

func withClient(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(oidc.ClientContext(ctx, &http.Client{Transport: transport{}, Timeout: timeout}), timeout)
}

// Begin asks the provider for the code that the person at source confirms there.
func (c *Client) Begin(ctx context.Context, source string) (out wire.SignOn, err error) {
	f := &flow{source: source, setting: c.setting(), began: time.Now(), verifier: oauth2.GenerateVerifier()}
	issuer, clientID, on := strings.Cut(f.setting, " ")
	if !on {
		return out, errOff
	}
	if !c.calls.Allow() {
		return out, errBusy
	}
	ctx, cancel := withClient(ctx)
	defer cancel()
	if f.provider, err = oidc.NewProvider(ctx, issuer); err != nil {
		return out, c.unreachable("discovery", err)
	}
	f.config = oauth2.Config{ClientID: clientID, Endpoint: f.provider.Endpoint(), Scopes: []string{oidc.ScopeOpenID, "profile"}}
	f.config.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	// DeviceAuth leaves the body open, so a client with a Timeout would leave a goroutine behind.
	auth, err := f.config.DeviceAuth(oidc.ClientContext(ctx, &http.Client{Transport: transport{}}), oauth2.S256ChallengeOption(f.verifier))
	if err != nil {
		return out, c.unreachable("device authorization", err)
	}
	page, err := url.Parse(cmp.Or(auth.VerificationURIComplete, auth.VerificationURI))
	if err != nil || !policy.SecureURL(page) {
		return out, c.unreachable("the check of its sign-in address", errors.New("the address does not use TLS"))
	}
	out = wire.SignOn{ID: rand.Text(), URL: page.String(), Code: auth.UserCode}
	f.key, f.deviceCode = sha256.Sum256([]byte(out.ID)), auth.DeviceCode
	return out, c.add(f)
}

func (f *flow) expired() bool { return time.Since(f.began) > flowLife }

// add makes room among the flows of the same source only, so that nobody ends another's.
func (c *Client) add(f *flow) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flows = slices.DeleteFunc(c.flows, (*flow).expired)
	var own []int
	for i, other := range c.flows {
		if other.source == f.source {
			own = append(own, i)
		}
	}
	if len(own) >= maxSourceFlows {
		c.flows = slices.Delete(c.flows, own[0], own[0]+1)
	}
	if len(c.flows) >= maxFlows {
		return errBusy
	}
	c.flows = append(c.flows, f)
	return nil
}

func (c *Client) find(id string) *flow {
	key, setting := sha256.Sum256([]byte(id)), c.setting()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.flows {
		if f.key == key && f.setting == setting && !f.expired() {
			return f
		}
	}
	return nil
}

// End forgets a sign-on.
func (c *Client) End(id string) {
	key := sha256.Sum256([]byte(id))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flows = slices.DeleteFunc(c.flows, func(f *flow) bool { return f.key == key })
}

// Person returns who has confirmed a sign-on. Until somebody has, each call asks the provider once.
func (c *Client) Person(ctx context.Context, id string) (_ Person, err error) {
	f := c.find(id)
	if f == nil {
		return Person{}, errRefused
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.person.User.IsZero() {
		f.person, err = c.exchange(ctx, f)
	}
	return f.person, err
}

func (c *Client) exchange(ctx context.Context, f *flow) (Person, error) {
	if !c.calls.Allow() {
		return Person{}, errBusy
	}
	ctx, cancel := withClient(ctx)
	defer cancel()
	// DeviceAccessToken would keep polling over what may be a thin link.
	token, err := f.config.Exchange(ctx, "", oauth2.VerifierOption(f.verifier),
		oauth2.SetAuthURLParam("grant_type", "urn:ietf:params:oauth:grant-type:device_code"), oauth2.SetAuthURLParam("device_code", f.deviceCode))
	switch answer, answered := errors.AsType[*oauth2.RetrieveError](err); {
	case answered && (answer.ErrorCode == "authorization_pending" || answer.ErrorCode == "slow_down"):
		return Person{}, errPending
	case answered && answer.ErrorCode != "":
		c.logFailure("the token request", err)
		return Person{}, errRefused
	case err != nil:
		return Person{}, c.unreachable("the token request", err)
	}
	raw, _ := token.Extra("id_token").(string)
	verified, err := f.provider.VerifierContext(ctx, &oidc.Config{ClientID: f.config.ClientID, Now: c.now}).Verify(ctx, raw)
	if err != nil || verified.Subject == "" {
		c.logFailure("the check of the ID token", cmp.Or(err, errors.New("it has no subject")))
		return Person{}, errToken
	}
	name := nameIn(verified.Claims)
	if name == "" {
		info, err := f.provider.UserInfo(ctx, oauth2.StaticTokenSource(token))
		if err != nil || info.Subject != verified.Subject {
			return Person{}, c.unreachable("the request for the user's name", errors.New("the userinfo endpoint failed, or named another subject"))
		}
		name = nameIn(info.Claims)
	}
	return Person{userID(c.network, verified.Issuer, verified.Subject), cmp.Or(name, verified.Subject)}, nil
}

func nameIn(claims func(any) error) string {
	var c struct {
		Username string `json:"preferred_username"`
		Name     string `json:"name"`
	}
	_ = claims(&c) // a claim of another type is no name
	return cmp.Or(c.Username, c.Name)
}
