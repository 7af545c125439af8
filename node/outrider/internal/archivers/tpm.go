package archivers

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"time"
)

// Encrypt returns a systemd credential that only this TPM can decrypt, and only with the
// present Secure Boot state (PCR 7). It has been decrypted once when it is returned.
func Encrypt(ctx context.Context, tpm string, password []byte) (string, error) {
	credential, err := systemdCreds(ctx, tpm, password, "--with-key=tpm2", "--tpm2-pcrs=7", "encrypt")
	if err == nil {
		_, err = Decrypt(ctx, tpm, string(credential))
	}
	return string(credential), err
}

// Decrypt returns the password in a credential.
func Decrypt(ctx context.Context, tpm, credential string) ([]byte, error) {
	return systemdCreds(ctx, tpm, []byte(credential), "decrypt")
}

func systemdCreds(ctx context.Context, tpm string, in []byte, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "systemd-creds", append(args, "--name=outrider-archive", "--tpm2-device="+tpm, "-", "-")...)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(in), &stderr
	out, err := cmd.Output()
	if err != nil {
		lines := bytes.Split(bytes.TrimSpace(stderr.Bytes()), []byte("\n"))
		return nil, fmt.Errorf("cannot use the TPM: systemd-creds: %w: %s", err, lines[len(lines)-1])
	}
	return out, nil
}
