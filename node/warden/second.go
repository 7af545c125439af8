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

// What is said about the second factor.
var (
	ErrSecondNeeded = errors.New("a 2FA code is required: use the authenticator app or a backup code")
	ErrSecond       = errors.New("the code is wrong, or was used already; nothing was changed")
	ErrPaperOnly    = errors.New("ten codes in a row were wrong: only a backup code is accepted now")
	ErrNotBegun     = errors.New("no 2FA setup is in progress")
)

const (
	paperCodes = 10
	maxWrong   = 10 // in a row, behind the right password
	maxRuns    = 8
	runLasts   = time.Hour
)

type factor struct {
	Secret []byte     `cbor:"1,keyasint"`
	Last   int64      `cbor:"2,keyasint"` // step of the newest code that was taken, by the app's clock
	Drift  int64      `cbor:"3,keyasint"` // steps that the app's clock was ahead of the node's then
	Paper  [][32]byte `cbor:"4,keyasint"` // hashes of the codes that are left
	Wrong  int        `cbor:"5,keyasint"`
	Runs   []run      `cbor:"6,keyasint,omitempty"`
}

// A run is a command that has shown a code.
type run struct {
	Name [32]byte `cbor:"1,keyasint"` // hash
	At   int64    `cbor:"2,keyasint"`
}

func hashOf(text string) [32]byte { return sha256.Sum256([]byte(text)) }

func (f *factor) ran(name string, now time.Time) bool {
	return name != "" && slices.ContainsFunc(f.Runs, func(r run) bool {
		return r.Name == hashOf(name) && now.Sub(time.Unix(r.At, 0)).Abs() < runLasts
	})
}

// checkSecond judges the second factor of somebody who knows the password.
func (w Warden) checkSecond(c Caller) error {
	s, err := w.look()
	if err != nil || s.Second == nil || s.Second.ran(c.Run, w.now()) {
		return err
	}
	text := ""
	if c.Code != nil {
		text = c.Code() // may wait for a person, so nothing is held
	}
	if text == "" {
		return ErrSecondNeeded
	}
	changing.Lock()
	defer changing.Unlock()
	if s, err = w.read(); err != nil || s.Second == nil {
		return err
	}
	f, now := s.Second, w.now()
	verdict := f.take(parseGiven(text), now)
	if verdict == nil && c.Run != "" {
		f.Runs = append(f.Runs[max(0, len(f.Runs)+1-maxRuns):], run{hashOf(c.Run), now.Unix()})
	}
	// What is not counted could be guessed without end, and what is not spent used again.
	if err := w.write(s); err != nil {
		return err
	}
	return verdict
}

// take spends a code, or counts it as wrong.
func (f *factor) take(g given, now time.Time) error {
	if at := slices.Index(f.Paper, hashOf(g.paper)); at >= 0 {
		f.Paper, f.Wrong = slices.Delete(f.Paper, at, at+1), 0
		return nil
	}
	if f.Wrong >= maxWrong {
		return ErrPaperOnly
	}
	if last, ok := f.match(g.codes, stepOf(now)); ok {
		f.Last, f.Drift, f.Wrong = last, last-stepOf(now), 0
		return nil
	}
	f.Wrong++
	return ErrSecond
}

// match finds codes that are newer than the last one taken. One code has to be near the
// node's clock, as it stands or as it stood to the app's last time. Two are looked for from the
// last one on, which asks nothing of that clock (RFC 6238, 6).
func (f *factor) match(codes []uint32, now int64) (last int64, ok bool) {
	if len(codes) == 0 {
		return 0, false
	}
	early := int64(len(codes)) // the first of two is a step older
	for _, at := range slices.Compact([]int64{now + f.Drift, now}) {
		if last, ok = find(f.Secret, codes, max(at-early, f.Last+1), at+1); ok {
			return last, true
		}
	}
	if len(codes) == 1 {
		return 0, false
	}
	return find(f.Secret, codes, f.Last+1, f.Last+reach)
}

// Second tells of the second factor.
type Second struct {
	On        bool
	Paper     int // codes that are left
	PaperOnly bool
}

// Second tells whether there is a second factor.
func (w Warden) Second() (Second, error) {
	s, err := w.look()
	if err != nil || s.Second == nil {
		return Second{}, err
	}
	return Second{On: true, Paper: len(s.Second.Paper), PaperOnly: s.Second.Wrong >= maxWrong}, nil
}

// OnPaper reports whether a text is a code from the paper, and spends nothing.
func (w Warden) OnPaper(text string) bool {
	s, err := w.look()
	return err == nil && s.Second != nil && slices.Contains(s.Second.Paper, hashOf(parseGiven(text).paper))
}

// BeginSecond makes the secret for an app, as text and as the address that apps read from a
// QR code. Nothing changes until ConfirmSecond. The caller has opened the key.
func (w Warden) BeginSecond(network string) (secret, address string, err error) {
	raw := make([]byte, 20) // RFC 4226, 4
	rand.Read(raw)
	secret = base32.StdEncoding.EncodeToString(raw)
	address = "otpauth://totp/Outrider:" + url.PathEscape(strings.ReplaceAll(network, ":", " ")) + "?secret=" + secret + "&issuer=Outrider"
	return secret, address, w.change(func(s *state) error { s.Pending = raw; return nil })
}

// ConfirmSecond puts the factor in force that a code of its app proves, in place of one
// from before, and returns the codes for the paper. theirs is the time where the app is, if known.
func (w Warden) ConfirmSecond(code string, theirs time.Time) (paper []string, err error) {
	err = w.change(func(s *state) error {
		if s.Pending == nil {
			return ErrNotBegun
		}
		now := stepOf(w.now())
		f := &factor{Secret: s.Pending, Last: now - reach}
		codes := parseGiven(code).codes
		if !theirs.IsZero() {
			f.Drift, f.Last = stepOf(theirs)-now, min(f.Last, stepOf(theirs)-3)
		}
		last, ok := f.match(codes, now)
		if !ok && len(codes) == 2 {
			last, ok = find(f.Secret, codes, now, now+reach)
		}
		if !ok {
			return ErrSecond
		}
		f.Last, f.Drift = last, last-now
		for range paperCodes {
			p := rand.Text()[:paperSize]
			f.Paper, paper = append(f.Paper, hashOf(p)), append(paper, p[:4]+"-"+p[4:8]+"-"+p[8:12]+"-"+p[12:])
		}
		s.Second, s.Pending = f, nil
		return nil
	})
	return paper, err
}

// EndSecond leaves the password alone in force. The caller has opened the key.
func (w Warden) EndSecond() error {
	return w.change(func(s *state) error { s.Second, s.Pending = nil, nil; return nil })
}
