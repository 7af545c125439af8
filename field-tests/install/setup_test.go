package install_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"outrider/field-tests/install"
)

// fetch asks a machine at its LAN address, which replaces HOST. It returns the body or the error.
func (b *bench) fetch(machine, ca, method, url, body string) string {
	b.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	r, err := http.NewRequestWithContext(b.ctx, method, strings.Replace(url, "HOST", b.world.Addr(machine, "lan").String(), 1), strings.NewReader(body))
	if err != nil {
		b.Fatal(err)
	}
	r.Header.Set("X-Outrider", "1")
	c := http.Client{Transport: &http.Transport{DialContext: b.world.Node(machine).Dial, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	resp, err := c.Do(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	raw, _ := io.ReadAll(resp.Body)
	return string(raw)
}

// awaitSetupPage returns the node's CA once the bare address leads to the setup page.
func (b *bench) awaitSetupPage(machine string) (ca string) {
	b.Helper()
	b.await("the setup page", func() bool {
		ca = b.fetch(machine, "", "GET", "http://HOST:7481/outrider-ca.pem", "")
		return strings.Contains(ca, "CERTIFICATE")
	})
	if got := b.fetch(machine, ca, "GET", "http://HOST/v1/setup", ""); !strings.Contains(got, `"now"`) {
		b.Fatalf("port 80 leads to: %s", got)
	}
	return ca
}

func (b *bench) setupIsGone(m *install.Machine) {
	b.Helper()
	b.await("the setup service to end", func() bool {
		return b.run(m, "", "systemctl", "show", "--value", "--property", "ActiveState", "outrider-setup") == "inactive\n"
	})
	for _, gone := range []string{"/var/lib/outrider/setup", "/etc/issue.d/outrider.issue", "/boot/outrider-setup.txt", "/boot/outrider-code.txt"} {
		b.fails(m, "test", "-e", gone)
	}
}

// From the package to a running node without a command, with a power cut in between.
func TestBoxedNode(t *testing.T) {
	const code = "7KQ2-M4XT-RB01"
	b := newBench(t, "alpha")
	m := b.machine("alpha")
	b.run(m, code+"\r\n", "tee", "/boot/outrider-code.txt")
	b.install(m, "1.0.0")
	ca := b.awaitSetupPage("alpha")
	if out := b.run(m, "", "sh", "-c", "systemd-analyze verify --man=no outrider-setup.service outrider-http.service outrider-setup-drive@sda.service 2>&1"); strings.Contains(out, "outrider") {
		t.Errorf("systemd finds fault with the units: %s", out)
	}
	if err := m.PowerCut(); err != nil {
		t.Fatal(err)
	}
	b.boot(m)
	if b.awaitSetupPage("alpha") != ca {
		t.Fatal("the CA changed with a reboot")
	}
	b.run(m, "", "grep", code, "/boot/outrider-setup.txt")
	b.run(m, "", "grep", code, "/etc/issue.d/outrider.issue")
	plan := fmt.Sprintf(`{"code":%q,"action":"create","network":"eagle","name":"alice","password":%q,"admin_password":%q}`, code, userPassword, adminPassword)
	if got := b.fetch("alpha", ca, "POST", "https://HOST:7443/v1/setup", plan); !strings.Contains(got, `"eagle"`) {
		t.Fatal(got)
	}
	b.login(m, "alice")
	b.setupIsGone(m)
	if got := b.fetch("alpha", ca, "GET", "http://HOST/v1/setup", ""); !strings.Contains(got, "not_found") {
		t.Errorf("after setup: %s", got)
	}
	if log := b.run(m, "", "journalctl", "--no-pager"); strings.Contains(log, code) || !strings.Contains(log, "waiting for setup") {
		t.Errorf("the journal should mention the setup, but not the code:\n%s", log)
	}

	b.run(m, fmt.Sprintf("action = 'create'\nnetwork = 'hawk'\nname = 'bob'\npassword = %q\nadmin_password = %q\n", userPassword, adminPassword), "sh", "-ec", plugIntoNewNode)
	b.login(m, "bob")
	b.setupIsGone(m)
	b.run(m, "", "grep", "Done", "/run/drive/outrider-setup/a.txt")
}

// mockNetworkManager asks for a hotspot on a machine whose Wi-Fi adapters are listed in /run/adapters.
const mockNetworkManager = `mkdir -p /etc/NetworkManager/system-connections
touch /boot/outrider-hotspot.txt /run/adapters
printf '#!/bin/sh\ncat /run/adapters\n' >/usr/bin/nmcli
chmod +x /usr/bin/nmcli
ln -s true /usr/bin/nm-online`

func TestSetupWaitsForAWiFiAdapter(t *testing.T) {
	b := newBench(t, "alpha")
	m := b.machine("alpha")
	b.run(m, "", "sh", "-ec", mockNetworkManager)
	b.install(m, "1.0.0")
	b.awaitSetupPage("alpha")
	b.run(m, "", "grep", "no Wi-Fi interface", "/boot/outrider-setup.txt")

	const retries = "outrider-setup-hotspot"
	b.run(m, "", "systemctl", "is-active", retries)
	b.run(m, "", "systemctl", "stop", "outrider-setup")
	b.fails(m, "systemctl", "is-active", retries)
	b.run(m, "", "systemctl", "start", "outrider-setup")

	b.run(m, "wlan0:wifi:disconnected:\n", "tee", "/run/adapters")
	b.await("the hotspot on the label", func() bool {
		return strings.Contains(b.run(m, "", "cat", "/boot/outrider-setup.txt"), " on wlan0")
	})
}

// This machine shares the host's clock, so only TestImage sets it.
func TestBoxedNodeHasTheHelperUntilRemoval(t *testing.T) {
	b := newBench(t, "alpha")
	m := b.machine("alpha")
	b.install(m, "1.0.0")
	b.awaitSetupPage("alpha")
	b.run(m, "", "test", "-S", "/run/outrider-host.sock")
	b.run(m, "", "dpkg", "--remove", "outrider")
	b.fails(m, "test", "-e", "/run/outrider-host.sock")
}

// plugIntoNewNode empties the node and runs the drive's unit with a setup file from standard
// input. These machines have no block devices, so a bind mount stands in for the drive.
const plugIntoNewNode = `mkdir -p /run/drive/outrider-setup /opt/mock
cat >/run/drive/outrider-setup/a.toml
systemctl stop outrider
rm -r /var/lib/outrider/*
systemctl start outrider-setup
printf '#!/bin/sh\necho ext4\n' >/opt/mock/blkid
printf '#!/bin/sh\nexec /bin/mount --bind /run/drive "$6"\n' >/opt/mock/mount
chmod +x /opt/mock/*
unit=systemd/system/outrider-setup-drive@.service
sed 's/dev-%i.device//' /usr/lib/$unit >/etc/$unit
printf 'Environment=PATH=/opt/mock:/usr/bin:/usr/sbin\nReadWritePaths=/run/drive\n' >>/etc/$unit
systemctl daemon-reload
systemctl start outrider-setup-drive@sda || { journalctl -n 20 >&2; exit 1; }`
