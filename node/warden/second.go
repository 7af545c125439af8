package warden

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Errors of two-factor authentication.
var (
	ErrSecondNeeded = errors.New("a 2FA code is required: use the authenticator app or a backup code")
	ErrSecond       = errors.New("the code is wrong, or was used already; nothing was changed")
	ErrPaperOnly    = errors.New("ten codes in a row were wrong: only a backup code is accepted now")
	ErrNotBegun     = errors.New("no 2FA setup is in progress")
)

const (
	backupCodeCount = 10        // backup codes issued at setup
	maxWrong        = 10        // consecutive wrong codes, with the right password, before only backup codes work
	maxRuns         = 8         // how many authorised command executions are remembered
	runLifetime     = time.Hour // how long one code authorises one execution of a command
)

// A factor is the stored state of an admin's second factor: a TOTP secret that is shared with
// an authenticator app, and backup codes. A time step is the 30-second period of one TOTP code.
type factor struct {
	Secret []byte     `cbor:"1,keyasint"`
	Last   int64      `cbor:"2,keyasint"` // time step of the newest accepted code, by the app's clock
	Drift  int64      `cbor:"3,keyasint"` // steps by which the app's clock was ahead of the node's at that time
	Paper  [][32]byte `cbor:"4,keyasint"` // hashes of the unused backup codes
	Wrong  int        `cbor:"5,keyasint"` // consecutive wrong codes
	Runs   []run      `cbor:"6,keyasint,omitempty"`
}

// A run is one execution of a command that has presented a valid code.
type run struct {
	Name [32]byte `cbor:"1,keyasint"` // hash of Caller.Run
	At   int64    `cbor:"2,keyasint"` // when the code was presented, in Unix seconds
}

func hashOf(text string) [32]byte { return sha256.Sum256([]byte(text)) }

// runAuthorised reports whether the named run has presented a code recently.
func (f *factor) runAuthorised(name string, now time.Time) bool {
	return name != "" && slices.ContainsFunc(f.Runs, func(r run) bool {
		return r.Name == hashOf(name) && now.Sub(time.Unix(r.At, 0)).Abs() < runLifetime
	})
}

// checkSecond verifies the second factor of a caller who gave the right password.
func (w Warden) checkSecond(c Caller) error {
	s, err := w.snapshot()
	if err != nil || s.Second == nil || s.Second.runAuthorised(c.Run, w.now()) {
		return err
	}
	text := ""
	if c.Code != nil {
		text = c.Code() // may wait for user input, so no lock is held
	}
	if text == "" {
		return ErrSecondNeeded
	}
	stateMu.Lock()
	defer stateMu.Unlock()
	if s, err = w.read(); err != nil || s.Second == nil {
		return err
	}
	f, now := s.Second, w.now()
	verdict := f.consume(parseTypedCode(text), now)
	if verdict == nil && c.Run != "" {
		f.Runs = append(f.Runs[max(0, len(f.Runs)+1-maxRuns):], run{hashOf(c.Run), now.Unix()})
	}
	// Store the outcome first. An uncounted failure would allow unlimited guesses, and an
	// unrecorded success would allow a replay.
	if err := w.write(s); err != nil {
		return err
	}
	return verdict
}

// consume uses up a valid code, or counts a wrong one.
func (f *factor) consume(g typedCode, now time.Time) error {
	if at := slices.Index(f.Paper, hashOf(g.paper)); at >= 0 {
		f.Paper, f.Wrong = slices.Delete(f.Paper, at, at+1), 0
		return nil
	}
	if f.Wrong >= maxWrong {
		return ErrPaperOnly
	}
	if last, ok := f.match(g.codes, stepOf(now)); ok {
		f.Last = last
		f.Drift = last - stepOf(now)
		f.Wrong = 0
		return nil
	}
	f.Wrong++
	return ErrSecond
}

// match looks for the given codes at time steps after the last accepted one, and returns the
// step of the last code. A single code must be near the node's clock, with or without the
// recorded drift. For two consecutive codes, match also searches from the last accepted step
// onwards, which works even if the node's clock is wrong (RFC 6238, section 6).
func (f *factor) match(codes []uint32, now int64) (last int64, ok bool) {
	if len(codes) == 0 {
		return 0, false
	}
	early := int64(len(codes)) // with two codes, the first is one step older than the current one
	for _, at := range slices.Compact([]int64{now + f.Drift, now}) {
		if last, ok = find(f.Secret, codes, max(at-early, f.Last+1), at+1); ok {
			return last, true
		}
	}
	if len(codes) == 1 {
		return 0, false
	}
	return find(f.Secret, codes, f.Last+1, f.Last+resyncSteps)
}

// Second is the status of two-factor authentication.
type Second struct {
	On        bool
	Paper     int  // unused backup codes
	PaperOnly bool // after too many wrong codes, only a backup code is accepted
}

// Second returns the status of two-factor authentication.
func (w Warden) Second() (Second, error) {
	s, err := w.snapshot()
	if err != nil || s.Second == nil {
		return Second{}, err
	}
	return Second{On: true, Paper: len(s.Second.Paper), PaperOnly: s.Second.Wrong >= maxWrong}, nil
}

// OnPaper reports whether text is an unused backup code. It does not use the code up.
func (w Warden) OnPaper(text string) bool {
	s, err := w.snapshot()
	return err == nil && s.Second != nil && slices.Contains(s.Second.Paper, hashOf(parseTypedCode(text).paper))
}

// BeginSecond starts 2FA setup. It returns a new TOTP secret as text, and as the URI that
// authenticator apps read from a QR code. The secret takes effect at ConfirmSecond. The caller
// must have decrypted the admin key.
func (w Warden) BeginSecond(network string) (secret, address string, err error) {
	raw := make([]byte, 20) // RFC 4226, 4
	rand.Read(raw)
	secret = base32.StdEncoding.EncodeToString(raw)
	address = "otpauth://totp/Outrider:" + url.PathEscape(strings.ReplaceAll(network, ":", " ")) + "?secret=" + secret + "&issuer=Outrider"
	return secret, address, w.change(func(s *state) error { s.Pending = raw; return nil })
}

// ConfirmSecond completes 2FA setup if the code matches the pending secret. The new factor
// replaces any earlier one, and the backup codes are returned. appTime is the time on the
// authenticator app's device, or zero if that is unknown.
func (w Warden) ConfirmSecond(code string, appTime time.Time) (backupCodes []string, err error) {
	err = w.change(func(s *state) error {
		if s.Pending == nil {
			return ErrNotBegun
		}
		now := stepOf(w.now())
		f := &factor{Secret: s.Pending, Last: now - resyncSteps}
		codes := parseTypedCode(code).codes
		if !appTime.IsZero() {
			f.Drift, f.Last = stepOf(appTime)-now, min(f.Last, stepOf(appTime)-3)
		}
		last, ok := f.match(codes, now)
		if !ok && len(codes) == 2 {
			last, ok = find(f.Secret, codes, now, now+resyncSteps)
		}
		if !ok {
			return ErrSecond
		}
		f.Last, f.Drift = last, last-now
		for range backupCodeCount {
			p := rand.Text()[:backupCodeSize]
			f.Paper = append(f.Paper, hashOf(p))
			backupCodes = append(backupCodes, p[:4]+"-"+p[4:8]+"-"+p[8:12]+"-"+p[12:])
		}
		s.Second, s.Pending = f, nil
		return nil
	})
	return backupCodes, err
}

// EndSecond turns 2FA off. The caller must have decrypted the admin key.
func (w Warden) EndSecond() error {
	return w.change(func(s *state) error { s.Second, s.Pending = nil, nil; return nil })
}
