package storagekey

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"outrider/offline/deeplink"
	"outrider/store/keep"
)

// A device is the TPM or the USB key that holds the secret of a slot. The zero value is none.
type device struct {
	TPM   string `cbor:"1,keyasint,omitempty"`
	Drive string `cbor:"2,keyasint,omitempty"` // where the drive was mounted
	// ID is random. It gives the file's name on a drive, or the index and its password in a TPM.
	ID [32]byte `cbor:"3,keyasint"`
}

// maxKeyFile is how many bytes of a key file on a drive are read.
const maxKeyFile = 1024

// newDevice stores secret beside any others that the device holds, and reads it back.
func newDevice(dir string, h Holder, secret [32]byte) (device, error) {
	d := device{TPM: h.TPM, Drive: h.Drive, ID: newSecret()}
	var err error
	if d.TPM != "" {
		err = d.writeTPM(secret)
	} else {
		err = d.writeDrive(dir, secret)
	}
	if err != nil {
		return d, err
	}
	if got, err := d.read(); err != nil || got != secret {
		return d, errors.Join(errors.New("the device did not store the key; use another"), err, d.erase())
	}
	return d, nil
}

func (d device) keyFile() string {
	return filepath.Join(d.Drive, "outrider-key", fmt.Sprintf("%x.key", d.ID[:8]))
}

func (d device) writeDrive(dir string, secret [32]byte) error {
	var drive, data unix.Stat_t
	if err := errors.Join(unix.Stat(d.Drive, &drive), unix.Stat(dir, &data)); err != nil {
		return fmt.Errorf("no drive at %s: %w", d.Drive, err)
	}
	if shareDisk("/sys", uint64(drive.Dev), uint64(data.Dev)) {
		return fmt.Errorf("%s is on the same disk as the node, where a key protects nothing; mount a USB drive there", d.Drive)
	}
	if err := os.MkdirAll(filepath.Dir(d.keyFile()), 0o700); err != nil {
		return fmt.Errorf("%w; let the node's account write to the drive", err)
	}
	return errors.Join(keep.Replace(d.keyFile(), []byte(deeplink.SheetFrom(secret)+"\n")), keep.SyncDir(d.Drive))
}

func (d device) read() (secret [32]byte, err error) {
	switch {
	case d.TPM != "":
		return d.readTPM()
	case d.Drive == "":
		return secret, ErrWrong
	}
	f, err := os.OpenFile(d.keyFile(), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return secret, err
	}
	defer f.Close()
	words, err := io.ReadAll(io.LimitReader(f, maxKeyFile))
	if err != nil {
		return secret, err
	}
	return deeplink.ReadSheet(string(words))
}

// erase destroys the secret. A USB key that is not plugged in is no error.
func (d device) erase() error {
	switch {
	case d.TPM != "":
		return d.eraseTPM()
	case d.Drive != "":
		return keep.Wipe(d.keyFile())
	}
	return nil
}

// DriveWords returns, for UnlockWords, the key of dir from the drive that is mounted at drive.
// The error wraps fs.ErrNotExist if the drive has none.
func DriveWords(dir, drive string) (string, error) {
	s, err := readSlots(dir)
	if err != nil {
		return "", err
	}
	secret, err := device{Drive: drive, ID: s.Device.ID}.read()
	return deeplink.SheetFrom(secret), err
}
