package atak

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// asUser runs a command that wants a user's password, once the node knows its user.
func (s *station) asUser(t *testing.T, ctx context.Context, args ...string) (out string) {
	t.Helper()
	err := scenario.Poll(ctx, args[1], func() (_ bool, err error) {
		out, err = s.CLI(ctx, scenario.UserPassword+"\n", append(args, "--password-file", "-")...)
		return err == nil, err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// enrolByPassword has the library enrol, trusting nothing but the trust package.
func (s *station) enrolByPassword(t *testing.T, ctx context.Context, inv wire.TAKInvitation) (cert, key string, err error) {
	t.Helper()
	dir := t.TempDir()
	z, err := zip.NewReader(bytes.NewReader(inv.Trust), int64(len(inv.Trust)))
	if err == nil {
		err = os.CopyFS(dir, z)
	}
	if err != nil {
		t.Fatal(err)
	}
	cert, key = filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	cmd := exec.CommandContext(ctx, "node", "--input-type=module", "-", "https://"+inv.Host+":"+fmt.Sprint(inv.Port), inv.Name, inv.Token, cert, key)
	script, err := os.ReadFile(filepath.Join("client", "enrol.mjs"))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Dir, cmd.Stdin, cmd.Env = library(t), bytes.NewReader(script), append(os.Environ(), "NODE_EXTRA_CA_CERTS="+filepath.Join(dir, "ca.pem"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("%w: %s", err, out)
	}
	return cert, key, nil
}

func TestEnrolmentWithAOneTimePassword(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	const anyPort = "listen_enroll = \"127.0.0.1:0\"\n"
	a, b := pairWith(t, ctx, map[string]string{"alpha": anyPort, "bravo": anyPort})
	invite := func(s *station) (inv wire.TAKInvitation) {
		if err := json.Unmarshal([]byte(s.asUser(t, ctx, "atak", "invite", s.user, "--for", "pem", "--json")), &inv); err != nil {
			t.Fatal(err)
		}
		return inv
	}
	inv := invite(a)
	if out, err := a.CLI(ctx, "", "atak", "list"); err != nil || strings.Contains(out, inv.ID) {
		t.Errorf("a certificate before anybody has enrolled: %s, %v", out, err)
	}
	cert, key, err := a.enrolByPassword(t, ctx, inv)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := a.enrolByPassword(t, ctx, inv); err == nil || !strings.Contains(err.Error(), "wrong, used or expired") {
		t.Errorf("the password served a second key: %v", err)
	}

	// The certificate opens the user's keys, and neither its secret nor the password is on the node.
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	extension := pair.Leaf.Extensions[len(pair.Leaf.Extensions)-1].Value
	secret := extension[len(extension)-32:]
	_ = filepath.WalkDir(a.Dir, func(path string, d fs.DirEntry, _ error) error {
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && info.Size() < 1<<20 {
			if raw, _ := os.ReadFile(path); bytes.Contains(raw, secret) || bytes.Contains(raw, []byte(inv.Token)) {
				t.Errorf("%s holds a secret", path)
			}
		}
		return nil
	})
	alice := a.client(t, ctx, cert, key)
	bobCert, bobKey, err := b.enrolByPassword(t, ctx, invite(b))
	if err != nil {
		t.Fatal(err)
	}
	bob := b.client(t, ctx, bobCert, bobKey)
	err = scenario.Poll(ctx, "alice's position at bob", func() (bool, error) {
		alice.do(map[string]any{"do": "position", "uid": "ANDROID-aa", "callsign": "alice", "lat": 59.9, "lon": 10.7})
		return bob.count(func(l line) bool { return l.Callsign == "alice" && bytes.Contains(l.Raw, []byte("59.9")) }) > 0, nil
	})
	if err != nil {
		t.Fatal(err)
	}

	// Withdrawing a certificate and revoking a user cut connections that say nothing.
	silent := func(s *station, cert, key string) (wait func()) {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", s.stream), &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true})
		if err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		return func() {
			defer conn.Close()
			_ = conn.SetReadDeadline(time.Now().Add(patience))
			if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
				t.Errorf("the connection of %s goes on", s.user)
			}
		}
	}
	aliceCut, bobCut := silent(a, cert, key), silent(b, bobCert, bobKey)
	if _, err := a.CLI(ctx, "", "atak", "withdraw", inv.ID); err != nil {
		t.Fatal(err)
	}
	aliceCut()
	if _, err := a.CLI(ctx, scenario.AdminPassword+"\n", "revoke", "user", "bob", "--admin-password-file", "-"); err != nil {
		t.Fatal(err)
	}
	bobCut()
}
