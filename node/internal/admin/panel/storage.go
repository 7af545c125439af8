package panel

import (
	"context"
	"errors"
	"net/http"
	"os"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/base/storagekey"
	"outrider/node/internal/httpapi/httpd"
)

var errWrongSecret = httpd.Fail(http.StatusUnauthorized, "bad_words", storagekey.ErrWrong.Error(), "")

func (p *Panel) storage() wire.NodeStorage {
	dir := p.Home.Place()
	s := wire.NodeStorage{Encrypted: storagekey.Encrypted(dir), Method: storagekey.Method(dir)}
	if s.Method != storagekey.None {
		s.Request = storagekey.Request(dir)
	}
	return s
}

// setStorage changes who holds the storage key. An existing lock yields only to one of its secrets:
// otherwise a node operator could open a card whose passphrase they were never given.
func (p *Panel) setStorage(r *httpd.Request) (any, error) {
	var in wire.NodeStorageChange
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	if max(len(in.Current), len(in.Passphrase), len(in.Duress)) > httpd.MaxPassword {
		return nil, httpd.BadRequest("a passphrase has at most %d bytes", httpd.MaxPassword)
	}
	holder, err := storagekey.Typed(in.Passphrase, in.Duress)
	if err != nil {
		return nil, httpd.BadRequest("%v", err)
	}
	if err := p.reauthenticate(r, in.Password); err != nil {
		return nil, err
	}
	p.changingLock.Lock()
	defer p.changingLock.Unlock()
	switch now := p.storage(); {
	case in.Passphrase == "" && os.Getenv(storagekey.OpenerVariable) == "":
		return nil, conflict("the installed package is too old to start this node without its lock", "have the current package installed first")
	case !now.Encrypted:
		return nil, conflict("this node's storage is not encrypted, and only a stopped node can be", "use `outrider storage lock` in a shell")
	case now.Method != storagekey.None:
		if err := p.checkStorageSecret(r, in.Current); err != nil {
			return nil, err
		}
	}
	p.logAction(r)
	words, err := storagekey.Set(context.WithoutCancel(r.Context()), p.Home.Place(), holder)
	if words == "" && err != nil {
		return nil, err
	}
	p.LockChanged()
	changed := wire.NodeStorageChanged{Method: storagekey.Method(p.Home.Place()), Words: words}
	if err != nil {
		p.Log.Warn("the storage lock is set, but a former secret could not be erased", "err", err)
		changed.Warning = "the former key could not be erased, so the lock may protect nothing; restart the node, and check its card"
	}
	return changed, nil
}

func (p *Panel) checkStorageSecret(r *httpd.Request, secret string) error {
	err := r.Logins.Attempt(r, "storage", "too many wrong passphrases", func() error {
		err := storagekey.Check(r.Context(), p.Home.Place(), secret)
		if errors.Is(err, storagekey.ErrWrong) {
			return chat.ErrPassword // which counts as a wrong attempt
		}
		return err
	})
	if errors.Is(err, chat.ErrPassword) {
		return errWrongSecret
	}
	return err
}
