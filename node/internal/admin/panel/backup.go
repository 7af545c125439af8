package panel

import (
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/api/wire"
	"outrider/node/board"
	"outrider/node/home"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/backup"
	"outrider/offline/deeplink"
)

const (
	// ticketLife is the time in which a download must begin. A ticket can be used again,
	// because a phone's download manager may repeat the browser's request.
	ticketLife = 5 * time.Minute
	// trailerGap keeps the two copies of the admins' request in different sectors.
	trailerGap = 4096
)

// Backups serves backups that their receivers cannot decrypt, one at a time.
type Backups struct {
	Home    *home.Home
	Version string
	// NewKey returns a new passphrase, and the request from which only admins can get it.
	NewKey func() (passphrase, request string, err error)
	Log    *slog.Logger

	tickets sync.Map   // by user: their newest ticket
	running sync.Mutex // held during a download
}

// A ticket lets a user, who has typed their password, download a backup.
type ticket struct {
	id     string
	issued time.Time
}

func (b *Backups) prepare(user identity.UserID) (wire.NodeBackup, error) {
	if _, _, err := b.NewKey(); err != nil { // a browser would not show this error of the download
		return wire.NodeBackup{}, err
	}
	t := ticket{rand.Text(), time.Now()}
	b.tickets.Store(user, t)
	return wire.NodeBackup{Path: "/v1/this-node/backup/" + t.id}, nil
}

func (b *Backups) download(w http.ResponseWriter, r *httpd.Request) error {
	stored, _ := b.tickets.Load(r.User)
	if t, ok := stored.(ticket); !ok || t.id != r.PathValue("ticket") || time.Since(t.issued) > ticketLife {
		return httpd.Fail(http.StatusNotFound, "not_found", "this backup was not requested in the last five minutes", "request it again")
	}
	if !b.running.TryLock() {
		return conflict("another backup is being downloaded", "try again when it has finished")
	}
	defer b.running.Unlock()
	defer r.Session.Hold()()
	name := fmt.Sprintf("outrider-%.8s-%s.backup", b.Home.ID(), time.Now().UTC().Format("20060102-150405"))
	out := &attachment{w: w, name: name, pause: r.Pause}
	var err error
	r.WithoutDeadline(func() { err = b.write(out, r) })
	if err == nil {
		return nil
	}
	b.Log.Warn("a backup for the web app failed", "err", err)
	if out.begun {
		panic(http.ErrAbortHandler) // the browser must not keep it as a whole file
	}
	return conflict("the node could not make a backup", "try again; the node's log has the reason")
}

// write sends the backup and then the admins' request, which readers of backups ignore.
func (b *Backups) write(w io.Writer, r *httpd.Request) error {
	passphrase, request, err := b.NewKey()
	if err != nil {
		return err
	}
	err = board.Stream(r.Context(), w, board.Saving{
		Dir: b.Home.Path(), Password: deeplink.CanonicalPassword([]byte(passphrase)), Cost: kdf.Default(),
		Info: backup.Info{Network: b.Home.Network().Name, Node: b.Home.ID().String(), Program: b.Version},
	})
	if err != nil {
		return err
	}
	line := "\noutrider-backup-key:" + request + "\n"
	_, err = io.WriteString(w, line+strings.Repeat(" ", trailerGap)+line)
	return err
}

// An attachment is a download that begins with its first byte, so that an earlier error can
// still be the response. Each write may take pause.
type attachment struct {
	w     http.ResponseWriter
	name  string
	pause time.Duration
	begun bool
}

func (a *attachment) Write(p []byte) (int, error) {
	if !a.begun {
		a.begun = true
		a.w.Header().Set("Content-Type", string(httpd.Binary))
		a.w.Header().Set("Content-Disposition", `attachment; filename="`+a.name+`"`)
	}
	_ = http.NewResponseController(a.w).SetWriteDeadline(time.Now().Add(a.pause))
	return a.w.Write(p)
}
