package rtc

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
)

// answer writes the node's half of the session description (RFC 8829).
func (p *participant) answer(candidates []string) string {
	var b strings.Builder
	line := func(format string, a ...any) { fmt.Fprintf(&b, format+"\r\n", a...) }
	var mids []string
	for _, s := range p.offer.sections {
		mids = append(mids, s.mid)
	}
	line("v=0\r\no=- %d 2 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0", rand.Int64())
	line("a=ice-lite\r\na=group:BUNDLE %s", strings.Join(mids, " "))
	fingerprint := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(p.so.cert.Certificate[0])), " ", ":")
	setup := "passive"
	if p.offer.passive {
		setup = "active"
	}
	slots := p.slots
	for i, s := range p.offer.sections {
		f, kind := s.format, "audio"
		if s.video {
			kind = "video"
		}
		repaired := s.sends && f.repair != 0
		types := fmt.Sprint(f.typ)
		if repaired {
			types += fmt.Sprint(" ", f.repair)
		}
		line("m=%s 9 UDP/TLS/RTP/SAVPF %s\r\nc=IN IP4 0.0.0.0\r\na=mid:%s", kind, types, s.mid)
		line("a=ice-ufrag:%s\r\na=ice-pwd:%s\r\na=fingerprint:sha-256 %s\r\na=setup:%s", p.ufrag, p.password, fingerprint, setup)
		line("a=rtcp-mux\r\na=rtcp-rsize\r\na=rtpmap:%d %s", f.typ, f.codec)
		if f.parameters != "" {
			line("a=fmtp:%d %s", f.typ, f.parameters)
		}
		for _, fb := range f.feedback {
			if fb == "transport-cc" && p.arrivals != nil || fb != "transport-cc" && s.video {
				line("a=rtcp-fb:%d %s", f.typ, fb)
			}
		}
		if repaired {
			line("a=rtpmap:%d rtx/90000\r\na=fmtp:%[1]d apt=%d", f.repair, f.typ)
		}
		if s.sends {
			line("a=recvonly")
			for e, id := range s.ext {
				if id != 0 && p.ext[e] == id {
					line("a=extmap:%d %s", id, extensionURIs[e])
				}
			}
			for _, rid := range s.rids {
				line("a=rid:%s recv", rid)
			}
			if len(s.rids) > 0 {
				line("a=simulcast:recv %s", strings.Join(s.rids, ";"))
			}
		} else {
			// A stream of its own for each slot: a browser would hold one person's voice back for another's picture.
			line("a=sendonly\r\na=msid:slot%s track%[1]s\r\na=ssrc:%d cname:slot%[1]s\r\na=ssrc:%[2]d msid:slot%[1]s track%[1]s", s.mid, slots[0].ssrc)
			slots = slots[1:]
		}
		if i == 0 {
			for _, c := range candidates {
				line("a=candidate:%s", c)
			}
			line("a=end-of-candidates")
		}
	}
	return b.String()
}
