package storagekey

import (
	"errors"
	"os"

	"outrider/store/keep"
)

// Decoy reads what the locked page of dir shows. It returns a function to call once the slots are
// destroyed. That function stores slots without a key, so the page looks as before after a restart,
// and takes as long to refuse a passphrase.
func Decoy(dir string) (write func() error) {
	was, err := readSlots(dir)
	page, noPage := os.ReadFile(PageFile(dir))
	return func() error {
		if err != nil {
			return err
		}
		keyless := slots{Passphrase: was.Duress, Duress: was.Duress, Escrow: escrow{Request: was.Escrow.Request}}
		if err := keyless.write(dir); err != nil || noPage != nil {
			return errors.Join(err, noPage)
		}
		return keep.Replace(PageFile(dir), page)
	}
}
