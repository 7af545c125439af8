package users

import (
	"net/netip"
	"testing"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

func TestC08AddressTravelsOnlyForAnArchive(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		address := netip.MustParseAddrPort("192.0.2.1:7412")
		s := p.da.session()
		s.Cfg.CallAddress = func() netip.AddrPort { return address }
		if m := must(s.SendCallRecord(t.Context(), p.bob.id, chat.Call{ID: [16]byte{1}, Status: content.CallMissed})); m.Call.Address.IsValid() {
			t.Error("an address is sent without an archive")
		}
		p.settle()
		p.nameEverywhere(dk.user)
		must(s.SendCallRecord(t.Context(), p.bob.id, chat.Call{ID: [16]byte{2}, Status: content.CallMissed}))
		p.settle()
		if es := dk.queue(t); len(es) != 1 || es[0].Call.Address != address {
			t.Errorf("%+v", es)
		}
	})
}
