package storagekey

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/google/go-tpm/legacy/tpm2"
	"github.com/google/go-tpm/tpmutil"
)

// The secret lies in the TPM's own non-volatile memory rather than in a blob on the card, so
// that erasing it defeats every copy of the card. It is bound to no PCR: an update of the
// firmware or the kernel must not lock out an unattended node.

const (
	firstOwnerIndex = 0x01000000 // the range of NV indices for a TPM's owner
	ownerIndices    = 0x00400000
	socketTimeout   = 10 * time.Second
)

func (d device) index() tpmutil.Handle {
	return tpmutil.Handle(firstOwnerIndex + binary.BigEndian.Uint32(d.ID[:])%ownerIndices)
}

func (d device) indexPassword() string { return fmt.Sprintf("%x", d.ID[16:]) }

// openTPM opens no other kind of device or file, because the path comes from the data
// directory and root may be the caller.
func openTPM(path string) (io.ReadWriteCloser, error) {
	if isTPM, _ := filepath.Match("/dev/tpm*", path); isTPM {
		return os.OpenFile(path, os.O_RDWR, 0)
	}
	if info, err := os.Lstat(path); err != nil || info.Mode()&fs.ModeSocket == 0 {
		return nil, errors.New("it is neither a TPM device nor a socket")
	}
	conn, err := net.DialTimeout("unix", path, socketTimeout)
	if err == nil {
		_ = conn.SetDeadline(time.Now().Add(socketTimeout)) // cannot fail on an open socket
	}
	return conn, err
}

func (d device) withTPM(use func(tpm io.ReadWriter) error) error {
	tpm, err := openTPM(d.TPM)
	if err == nil {
		err = errors.Join(use(tpm), tpm.Close())
	}
	if err != nil {
		return fmt.Errorf("cannot use the TPM %s (see `outrider help capture`): %w", d.TPM, err)
	}
	return nil
}

func (d device) writeTPM(secret [32]byte) error {
	return d.withTPM(func(tpm io.ReadWriter) error {
		// Without AttrNoDA a TPM counts each power cut as a wrong password, and ends up locked out.
		public := tpm2.NVPublic{NVIndex: d.index(), NameAlg: tpm2.AlgSHA256, Attributes: tpm2.AttrAuthRead | tpm2.AttrAuthWrite | tpm2.AttrNoDA, DataSize: uint16(len(secret))}
		owner := tpm2.AuthCommand{Session: tpm2.HandlePasswordSession, Attributes: tpm2.AttrContinueSession}
		if err := tpm2.NVDefineSpaceEx(tpm, tpm2.HandleOwner, d.indexPassword(), public, owner); err != nil {
			return err
		}
		return tpm2.NVWrite(tpm, d.index(), d.index(), d.indexPassword(), secret[:], 0)
	})
}

func (d device) readTPM() (secret [32]byte, err error) {
	err = d.withTPM(func(tpm io.ReadWriter) error {
		raw, err := tpm2.NVReadEx(tpm, d.index(), d.index(), d.indexPassword(), len(secret))
		copy(secret[:], raw)
		return err
	})
	return secret, err
}

// eraseTPM overwrites the secret and frees its index. The write also proves that the index is ours.
func (d device) eraseTPM() error {
	return d.withTPM(func(tpm io.ReadWriter) error {
		if err := tpm2.NVWrite(tpm, d.index(), d.index(), d.indexPassword(), make([]byte, 32), 0); err != nil {
			return err
		}
		return tpm2.NVUndefineSpace(tpm, "", tpm2.HandleOwner, d.index())
	})
}
