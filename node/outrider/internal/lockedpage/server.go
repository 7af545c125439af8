package lockedpage

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/base/storagekey"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/outrider/internal/cli"
	"outrider/node/web"
	"outrider/offline/deeplink"
)

// UnlockPath takes a wire.StorageSecret.
const UnlockPath = "/v1/storage/unlock"

var (
	errLocked = httpd.Fail(http.StatusServiceUnavailable, cli.CodeStorageLocked, storagekey.ErrLocked.Error(), "open its address in a browser, or run outrider storage unlock")
	errWrong  = httpd.Fail(http.StatusUnauthorized, "bad_password", storagekey.ErrWrong.Error(), "")
)

type server struct {
	root     string
	request  string // for an admin's recovery
	guesses  *listen.Guesses
	erase    func(keysGone func())
	unlocked func()
	log      *slog.Logger

	erased  atomic.Bool
	erasing sync.WaitGroup
}

func (s *server) handler(gate listen.Gate, t httpd.Table) http.Handler {
	t.Handle("GET "+UnlockPath, httpd.Public, httpd.JSON(func(*httpd.Request) (any, error) { return wire.StorageRecovery{Request: s.request}, nil }))
	t.Handle("POST "+UnlockPath, httpd.Public, s.unlock)
	router := httpd.NewRouter(t, httpd.Config{
		Identify: identify, Timeouts: listen.Timeouts{}.WithDefaults(),
		Fail: func(w http.ResponseWriter, _ *httpd.Request, err error) { s.fail(w, err) },
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		switch err := gate.Admit(r); {
		case err != nil && !listen.From(r).Operator:
			s.fail(w, err)
		case router.Match(r) != "":
			router.ServeHTTP(w, r)
		case listen.IsCall(r.URL.Path):
			s.fail(w, errLocked)
		case r.URL.Path == "/c/" && r.URL.Query().Has("locked"), isAsset(r.URL.Path):
			web.Handler().ServeHTTP(w, r)
		default:
			http.Redirect(w, r, "/c/?locked", http.StatusFound)
		}
	})
}

// isAsset reports whether a path is that of a script, a style or an icon, which are the same on all nodes.
func isAsset(path string) bool {
	return slices.ContainsFunc([]string{"/a/", "/v/", "/sw.js"}, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

func identify(r *http.Request, _ httpd.Route) (httpd.Caller, error) {
	switch {
	case listen.From(r).Operator:
		return httpd.Caller{Kind: httpd.Operator}, nil
	case r.Method != http.MethodGet && r.Header.Get("X-Outrider") != "1":
		return httpd.Caller{}, httpd.Fail(http.StatusForbidden, "missing_header", "the request lacks the header X-Outrider: 1", "")
	}
	return httpd.Caller{Kind: httpd.Anonymous}, nil
}

func (s *server) fail(w http.ResponseWriter, err error) {
	e, ok := errors.AsType[*wire.Error](err)
	if !ok {
		s.log.Error("cannot unlock the storage", "err", err)
		e = httpd.Fail(http.StatusInternalServerError, "internal", "the node cannot be unlocked now", "try again; its standard error says why")
	}
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int((e.RetryAfter+time.Second-1)/time.Second)))
	}
	httpd.WriteJSON(w, e.Status, wire.Failed{Error: e})
}

func (s *server) unlock(w http.ResponseWriter, r *httpd.Request) (err error) {
	var in wire.StorageSecret
	if err := r.Decode(&in); err != nil {
		return err
	}
	if (in.Passphrase == "") == (in.Words == "") || len(in.Passphrase)+len(in.Words) > httpd.MaxPassword {
		return httpd.BadRequest("give either passphrase or words, of at most %d bytes", httpd.MaxPassword)
	}
	if r.Kind != httpd.Operator && strings.Contains(in.Passphrase, "\x00") { // kdf.AnyOf would make several guesses of one
		return httpd.BadRequest("passphrase holds a NUL")
	}
	// All browsers share one limit. The operator and the words have their own, so that somebody
	// who guesses at the passphrase does not keep those out.
	wait := s.guesses.Try(r.Request, r.Kind.String()+strconv.FormatBool(in.Words != ""), func() listen.Outcome {
		err = s.try(context.WithoutCancel(r.Context()), in) // hanging up must not skip the duress passphrase
		if err != nil {
			return listen.Wrong
		}
		return listen.Right
	})
	if wait > 0 {
		return &wire.Error{Status: http.StatusTooManyRequests, Code: "too_many_attempts", Message: "too many attempts", RetryAfter: wait}
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	_ = http.NewResponseController(w).Flush() // the node starts even if the phone has gone
	s.unlocked()
	return nil
}

func (s *server) try(ctx context.Context, in wire.StorageSecret) error {
	err := Unlock(ctx, s.root, in)
	if errors.Is(err, storagekey.ErrDuress) {
		s.eraseKeys()
	}
	switch {
	case errors.Is(err, deeplink.ErrSheet):
		return httpd.BadRequest("%v", err)
	case errors.Is(err, storagekey.ErrWrong), s.erased.Load():
		return errWrong
	}
	return err
}

// eraseKeys returns once the keys are gone. The data is removed afterwards.
func (s *server) eraseKeys() {
	already := s.erased.Swap(true)
	if already {
		return
	}
	gone := make(chan struct{})
	keysGone := sync.OnceFunc(func() { close(gone) })
	s.erasing.Go(func() {
		defer keysGone()
		s.erase(keysGone)
	})
	<-gone
}

// Unlock tries a secret on the data directory dir, without a limit on attempts.
func Unlock(ctx context.Context, dir string, in wire.StorageSecret) error {
	if in.Words != "" {
		return storagekey.UnlockWords(dir, in.Words)
	}
	return storagekey.UnlockPassphrase(ctx, dir, []byte(in.Passphrase))
}
