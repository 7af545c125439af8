package provision

import (
	"context"
	"errors"
	"net/http"

	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/base/storagekey"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/setup"
	"outrider/offline/deeplink"
)

// NodeThere says that the folder holds no node, whose settings could be
// checked.
func NodeThere(a *cli.App) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	switch err := home.Find(dir); {
	case errors.Is(err, home.ErrStateLost):
		return Explain(err)
	case errors.Is(err, home.ErrNotInitialised):
		return &cli.Failure{Exit: cli.ExitMissing, Code: cli.CodeNoNode, Message: "there is neither a node nor a settings file in " + dir,
			Hint: "choose another directory with --dir, or a settings file with --file", Next: "outrider init"}
	}
	return nil
}

// MustAdmin says that the running node holds no admin key, before anybody is
// asked for a password.
func MustAdmin(ctx context.Context, a *cli.App) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	var n wire.Network
	if _, err := c.Call(ctx, http.MethodGet, "/v1/network", nil, &n); err != nil {
		return err
	}
	if !n.Admin {
		return Explain(api.ErrNotAdmin)
	}
	return nil
}

// setupErrors are what a person can mend, with the command that does.
var setupErrors = []struct {
	is   error
	exit cli.ExitCode
	code string
	next string
}{
	{home.ErrNotInitialised, cli.ExitMissing, cli.CodeNoNode, "outrider init"},
	{home.ErrStateLost, cli.ExitSetup, "state_lost", ""},
	{home.ErrInitialised, cli.ExitConflict, "exists", "outrider up"},
	{setup.ErrDone, cli.ExitConflict, "exists", "outrider status"},
	{setup.ErrNoPlan, cli.ExitMissing, "no_file", "outrider help unattended"},
	{home.ErrNoNetwork, cli.ExitSetup, "no_network", cli.JoinFirst},
	{home.ErrHasNetwork, cli.ExitConflict, "has_network", "outrider status"},
	{storagekey.ErrLocked, cli.ExitRefused, cli.CodeStorageLocked, "outrider storage unlock"},
	{storagekey.ErrWrong, cli.ExitRefused, "bad_password", ""},
	{storagekey.ErrUnsupported, cli.ExitSetup, "no_encryption", "outrider help capture"},
	{home.ErrAtWork, cli.ExitConflict, "at_work", ""},
	{home.ErrRunning, cli.ExitConflict, "running", "outrider status"},
	{admin.ErrLoopback, cli.ExitSetup, "loopback", "outrider user add NAME --address ADDRESS"},
	{deeplink.ErrPassword, cli.ExitRefused, "bad_password", ""},
	{deeplink.ErrExpired, cli.ExitRefused, "link_expired", ""},
	{deeplink.ErrIssuer, cli.ExitRefused, "link_issuer", ""},
	{deeplink.ErrDamaged, cli.ExitUsage, "link_damaged", ""},
	{deeplink.ErrVersion, cli.ExitUsage, "link_version", ""},
	{deeplink.ErrWeakPassword, cli.ExitUsage, cli.CodeWeak, ""},
}

// Explain gives an error of the node's folder its exit code and the next
// command.
func Explain(err error) error {
	var f *cli.Failure
	if err == nil || errors.As(err, &f) {
		return err
	}
	for _, e := range setupErrors {
		if errors.Is(err, e.is) {
			return &cli.Failure{Exit: e.exit, Code: e.code, Message: api.Sentence(err), Next: e.next}
		}
	}
	if status, code, hint, ok := api.Classified(err); ok { // as the running node answers
		return &cli.Failure{Exit: cli.ExitFor(status, code), Code: code, Message: api.Sentence(err), Hint: hint}
	}
	return &cli.Failure{Exit: cli.ExitSetup, Code: "setup", Message: api.Sentence(err)}
}
