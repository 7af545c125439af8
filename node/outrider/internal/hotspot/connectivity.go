package hotspot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/store/keep"
)

// checkAnswers maps each host that a system asks over plain HTTP, to learn whether a Wi-Fi network
// works, to the body that it expects. An empty body stands for status 204. Hosts that also serve
// other things, such as www.google.com, are left out, because the node may have an uplink.
var checkAnswers = map[string]string{
	"connectivitycheck.gstatic.com":          "",
	"connectivitycheck.android.com":          "",
	"connectivitycheck.grapheneos.network":   "",
	"connectivitycheck.platform.hicloud.com": "",
	"connect.rom.miui.com":                   "",
	"captive.apple.com":                      "<HTML><HEAD><TITLE>Success</TITLE></HEAD><BODY>Success</BODY></HTML>\n",
	"www.msftconnecttest.com":                "Microsoft Connect Test",
}

// AnswerChecks answers the connectivity checks of phones and laptops, and passes other requests to
// next. It belongs on port 80. A redirect would open the phone's captive portal window, which
// cannot install a certificate.
func AnswerChecks(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := (&url.URL{Host: r.Host}).Hostname()
		body, ok := checkAnswers[strings.TrimSuffix(strings.ToLower(host), ".")]
		if !ok {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Connection", "close")
		if body == "" {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		_, _ = io.WriteString(w, body) // a client that is gone needs no answer
	})
}

// saveDNS makes the hosts of the checks resolve to the node while the hotspot is on.
// NetworkManager's dnsmasq reads the file whenever a shared connection starts.
func (m Manager) saveDNS(h Hotspot) error {
	file := filepath.Join(m.Profiles, "..", "dnsmasq-shared.d", profileName+".conf")
	if !h.On {
		err := os.Remove(file)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	var conf []byte
	for _, host := range slices.Sorted(maps.Keys(checkAnswers)) {
		// Without local, a query for an IPv6 address would wait for an upstream server.
		conf = fmt.Appendf(conf, "host-record=%[1]s,%[2]s\nlocal=/%[1]s/\n", host, h.Address)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return keep.Replace(file, conf)
}
