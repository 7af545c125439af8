package commit

import (
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// OpenVault returns a user's vault as the session must use it: with the changes that a crash has
// left in the store, and with commits that belong to the Writer's sections.
func (w *Writer) OpenVault(user identity.UserID, files chat.Vault) (chat.Vault, error) {
	store, ok := w.cfg.Store.(stagingStore)
	if !ok {
		return files, nil
	}
	v, err := openLoggedVault(store, user, files, w.cfg.Log)
	if err != nil {
		return nil, err
	}
	w.vault = v
	w.frozen = v.lost && v.storeIsFull()
	return &sessionVault{loggedVault: v, w: w}, nil
}

// A sessionVault tells the Writer what each commit of the vault needs at the section's end.
type sessionVault struct {
	*loggedVault
	w       *Writer
	erasing bool // the next commit shreds a secret that must be erased at once
}

func (v *sessionVault) Shred(id [16]byte) error {
	if !v.w.rowKeys && v.onDisk(id) {
		v.erasing = true
	}
	return v.loggedVault.Shred(id)
}

func (v *sessionVault) Commit() error {
	switch {
	case v.closed:
		return chat.ErrLocked
	case v.w.frozen && len(v.staged) > 0:
		return errFrozen
	case v.w.store == nil:
		v.erasing = false
		return v.commitToFiles()
	case len(v.staged) == 0:
		return nil
	}
	path, err := v.commit(v.erasing)
	if err != nil {
		return err
	}
	if !(path == byLog && v.w.lazy && v.w.rowKeys) {
		v.w.Require()
	}
	if v.erasing || path == byCheckpoint {
		v.w.Checkpoint()
	}
	v.erasing = false
	return nil
}

// Close refuses further use at once. The files are written and closed at the section's end.
func (v *sessionVault) Close() error {
	v.refuseUse()
	if v.w.store == nil {
		return v.closeFiles()
	}
	v.w.section.closeVault = true
	return nil
}

// FellBack reports whether committed changes may be lost; see secret.Box.FellBack.
func (v *sessionVault) FellBack() bool {
	files, ok := v.files.(interface{ FellBack() bool })
	return v.lost && !v.w.frozen || ok && files.FellBack()
}
