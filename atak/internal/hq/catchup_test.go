package hq

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/takserver"
)

func sendOrders(hq *device, s *takserver.Server) {
	upload(s, "orders.zip", hashOf("orders"), "orders")
	hq.send(chatEvent(command, alice, "1", "first", time.Now()))
	hq.send(chatEvent(command, alice, "2", "second", time.Now()))
	hq.send(offerEvent(command, alice, "3", share{Name: "orders.zip", Hash: hashOf("orders")}))
	synctest.Wait()
}

func TestWhatTheServerGotDuringAnOutageArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(takserver.Server)
		n, hq := newNode(t, s, "tower"), newCommand(t, s)
		n.receive(Message{ID: "report", Peer: bob.UID, Text: "[COMMAND] report"})
		hq.stay(moment)
		n.stop()
		sendOrders(hq, s)
		stranger := party{"ANDROID-s", "stranger"}
		hq.send(chatEvent(command, stranger, "4", "for somebody else", time.Now()))
		hq.send(offerEvent(command, stranger, "5", share{Name: "other.zip", Hash: hashOf("orders")}))
		hq.send(receiptEvent(typeRead, command, bob, digest("report")))
		time.Sleep(25 * time.Hour) // virtual time: the outage is longer than one request may cover

		n.noFiles = true // the first attempt fails, and a restart must not forget the outage
		n.start(t)
		hq.stay(saveInterval + time.Minute)
		expect(t, []string{n.Status().Fault}, 1, "archive")
		n.stop()
		n.noFiles = false
		n.start(t)
		hq.stay(time.Minute)
		got := slices.DeleteFunc(n.lines(), func(line string) bool { return !strings.Contains(line, "[COMMAND] ") })
		want := []string{"OUTRIDER-a [COMMAND] first\n", "OUTRIDER-a [COMMAND] second\n", "OUTRIDER-a [COMMAND] orders.zip orders\n"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		expect(t, n.lines(), 1, "confirm report true")
		expect(t, hq.lines(), 0, typeDelivered)
		n.change("[COMMAND]", deliver)
		hq.stay(moment)
		expect(t, hq.lines(), 2, typeDelivered)
		expect(t, hq.lines(), 1, `success="true"`)
	})
}

func TestWhatTheServerDidNotKeepGetsNoReceipt(t *testing.T) {
	for s, kept := range map[*takserver.Server]int{{NoArchive: true}: 0, {Program: takserver.OpenTAKServer}: 0, {Program: takserver.Taky}: 0, {Program: takserver.Goatak}: 2} {
		synctest.Test(t, func(t *testing.T) {
			n, hq := newNode(t, s, "tower"), newCommand(t, s)
			n.stop()
			sendOrders(hq, s)
			n.start(t)
			hq.stay(time.Minute)
			n.change("", deliver)
			hq.stay(time.Minute)
			expect(t, n.lines(), kept, "[COMMAND] ")
			expect(t, hq.lines(), kept, typeDelivered)
			expect(t, hq.lines(), 0, typeAck)
		})
	}
}

func TestAGatewayCatchesUpOnlyOnWhatNoOtherHasForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(takserver.Server)
		first, hq := newNode(t, s, "tower"), newCommand(t, s)
		second := newNode(t, s, "mast")
		hq.stay(time.Minute)
		second.stop()
		hq.stay(time.Minute)
		sendOrders(hq, s)
		hq.stay(moment)
		first.stop()
		hq.send(chatEvent(command, alice, "4", "missed by both", time.Now()))
		second.start(t)
		hq.stay(time.Minute)
		expect(t, first.lines(), 3, "[COMMAND] ")
		expect(t, second.lines(), 1, "[COMMAND] ")
		expect(t, second.lines(), 1, "missed by both")
	})
}

func TestEventsOfAnArchivePage(t *testing.T) {
	const bad, good = "<event uid='it's'></event>", "<event uid='b'><detail>a > b</detail></event>"
	page := "<?xml version='1.0'?><events>" + bad + "\n<event uid='a'>" + strings.Repeat("x", maxEvent) + "</event>\n" + good + "</events>"
	var got []string
	err := eachEvent(strings.NewReader(page), func(e []byte) { got = append(got, string(e)) })
	if want := []string{bad, good}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func FuzzArchivePage(f *testing.F) {
	f.Add(new(chatEvent(command, alice, "1", "text", time.Now())).XML())
	f.Fuzz(func(t *testing.T, page []byte) {
		s := archiveSearch{members: []party{alice}, isTagged: isTagged, handled: map[string]bool{}}
		if err := eachEvent(bytes.NewReader(page), s.add); err != nil || s.bytes > len(page) {
			t.Errorf("got %d bytes of events (%v), want at most %d", s.bytes, err, len(page))
		}
	})
}
