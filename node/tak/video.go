package tak

import (
	"crypto/hmac"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"sync"

	"outrider/atak"
	"outrider/mesh/identity"
)

// Video players have no client certificate, so the video list gives each certificate a password for
// each camera. The password derives from the certificate's secret, so it survives restarts without
// being stored.

// viewers holds a viewer for each certificate that has connected since the start, by serial.
type viewers struct{ sync.Map }

type viewer struct {
	user identity.UserID
	key  [32]byte
}

func (v *viewers) add(user identity.UserID, c atak.Credential) {
	v.Store(c.Serial, viewer{user, identity.Derive(c.Secret, identity.LabelKeystoreVault, []byte("atak video"))})
}

func (v viewer) password(camera string) string {
	sum := identity.Derive(v.key, identity.LabelKeystoreVault, []byte(camera))
	return hex.EncodeToString(sum[:16])
}

var _ atak.VideoAccounts = (*Bridge)(nil)

// Videos lists the cameras that the holder of a certificate may watch by RTSP.
func (b *Bridge) Videos(c atak.Credential) ([]atak.Video, error) { return b.videosOf(c.Serial) }

func (b *Bridge) videosOf(serial string) (out []atak.Video, err error) {
	addr, on := b.node.Settings.RTSPAddr()
	known, _ := b.viewers.Load(serial)
	v, ok := known.(viewer)
	if !ok || !on || b.node.Cameras == nil {
		return nil, nil
	}
	if _, err := os.Stat(b.clientPath(serial)); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			b.viewers.Delete(serial)
		}
		return nil, atak.ErrRefused
	}
	if b.permitted(v.user) != nil || b.node.Unlocks.isBarred(v.user) {
		return nil, atak.ErrRefused
	}
	names, err := b.node.Cameras(v.user)
	for _, name := range names {
		out = append(out, atak.Video{Name: name, Addr: addr, User: serial, Password: v.password(name)})
	}
	return out, err
}

// AdmitsViewer reports whether a login from a client's video list is valid now.
func (b *Bridge) AdmitsViewer(camera, user, password string) bool {
	if b == nil {
		return false
	}
	videos, _ := b.videosOf(user) // none after an error
	for _, v := range videos {
		if v.Name == camera {
			return hmac.Equal([]byte(v.Password), []byte(password))
		}
	}
	return false
}

func (u *Unlocks) isBarred(user identity.UserID) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.barred[user]
}
