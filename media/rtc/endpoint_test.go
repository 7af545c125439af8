package rtc

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtp"
)

func TestEndpointReadsVideoInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = s.Run(ctx) }()
		synctest.Wait()
		e, err := s.Ingest("gate", FeedFormat{Video: "H264"})
		if err != nil {
			t.Fatal(err)
		}
		var got string
		e.Read(func(_ bool, pkt *rtp.Packet) { got += fmt.Sprintf("%d%s ", pkt.SequenceNumber, pkt.Payload) })
		write := func(seq uint16, payload string) {
			e.Write(true, rtp.Packet{Header: rtp.Header{SequenceNumber: seq}, Payload: []byte(payload)})
		}
		write(65535, "a")
		write(1, "c")
		write(0, "b") // late
		write(2, "")  // padding
		write(3, "d")
		write(5, "f") // after one that never comes
		time.Sleep(2 * maxAsks * askTime)
		write(6, "g")
		if want := "65535a 0b 1c 2d 4f 5g "; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
