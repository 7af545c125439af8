// Package site runs a TAK server with TLS in a network namespace.
package site

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"outrider/atak/stream"
	"outrider/field-tests/netns"
	"outrider/field-tests/takclient"
	"outrider/field-tests/takserver"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// issue returns a certificate, also as PEM with its key. Without a CA it returns a CA.
func issue(name, ip string, ca *tls.Certificate) (tls.Certificate, []byte) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.ParseIP(ip)}, NotAfter: time.Now().Add(time.Hour), BasicConstraintsValid: true, IsCA: ca == nil}
	if ca == nil {
		ca = &tls.Certificate{Leaf: c, PrivateKey: key}
	}
	b := append(certificatePEM(must(x509.CreateCertificate(rand.Reader, c, ca.Leaf, key.Public(), ca.PrivateKey))),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})...)
	return must(tls.X509KeyPair(b, b)), b
}

func certificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// Zip returns an archive of files, given by name and content.
func Zip(files map[string]string) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for name, content := range files {
		must(must(z.Create(name)).Write([]byte(content)))
	}
	must(0, z.Close())
	return b.Bytes()
}

// Start runs a TAK server at a node's address: the mock of a program, or the build of goatak's
// server that GOATAK names. It returns a connection package's path, and a client's options.
func Start(t *testing.T, node *netns.Node, ip string, mode takserver.Program) (string, takclient.Options) {
	dir, pool := t.TempDir(), x509.NewCertPool()
	ca, _ := issue("ca", ip, nil)
	server, serverPEM := issue("server", ip, &ca)
	client, clientPEM := issue("unit", ip, &ca)
	pool.AddCert(ca.Leaf)
	for name, b := range map[string][]byte{
		"unit.zip": Zip(map[string]string{
			"ca.pem": string(certificatePEM(ca.Leaf.Raw)), "unit.pem": string(clientPEM),
			"unit.pref": `<preferences><preference><entry key="connectString0">` + ip + `:8089:ssl</entry></preference></preferences>`,
		}),
		"ca.pem": certificatePEM(ca.Leaf.Raw), "server.pem": certificatePEM(server.Leaf.Raw), "server.key": serverPEM,
		"users.yml":         []byte("[{user: unit, password: unused, scope: test}]"),
		"goatak_server.yml": []byte(`{api_addr: ":8443", ssl: {marti: true, ca: ca.pem, cert: server.pem, key: server.key}}`),
	} {
		must(0, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
	if program := os.Getenv("GOATAK"); program != "" {
		cmd := exec.Command(program)
		cmd.Dir, cmd.Stdout = dir, os.Stdout
		t.Cleanup(must(node.Start(cmd)).Kill)
	} else {
		listen := func(port int) (l net.Listener) {
			must(0, node.Do(func() (err error) {
				l, err = tls.Listen("tcp", fmt.Sprint(ip, ":", port), &tls.Config{Certificates: []tls.Certificate{server}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert})
				return err
			}))
			t.Cleanup(func() { l.Close() })
			return l
		}
		mock := &takserver.Server{Program: mode}
		go http.Serve(listen(8443), mock)
		go stream.Serve(t.Context(), listen(8089), func(_ context.Context, conn net.Conn) { mock.Serve(conn) })
	}
	return filepath.Join(dir, "unit.zip"), takclient.Options{
		Identity: takclient.Identity{Cert: client, CA: pool}, Stream: ip + ":8089", HTTPS: ip + ":8443", UID: "ANDROID-hq", Callsign: "COMMAND", Dial: node.Dial,
	}
}
