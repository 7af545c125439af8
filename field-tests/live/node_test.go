package live

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"outrider/media/cascade"
	"outrider/node"
	"outrider/node/config"
)

// roleEnv makes the test binary a node that is in a call: an ear, or a mouth.
// At SIGUSR1 a mouth joins and talks, then stops, then talks again.
const roleEnv = "LIVE_ROLE"

const (
	frameEvery = 60 * time.Millisecond
	frameBytes = 56 // Opus at 6 kb/s, sealed
)

func inCall(dir, role string) error {
	c, err := config.Load(filepath.Join(dir, config.FileName))
	if err != nil {
		return err
	}
	h, err := node.OpenHome(dir)
	if err != nil {
		return err
	}
	buses := make(chan *cascade.Bus, 1)
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGUSR1)
	go func() { talk(<-buses, role, told) }()
	return node.New(node.Options{
		Home: h, Config: c, Version: "live", Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Around: node.Around{Bus: func(b *cascade.Bus) { buses <- b }},
	}).Run(context.Background(), func(node.Ready) {})
}

func talk(bus *cascade.Bus, role string, told <-chan os.Signal) {
	if role == "mouth" {
		<-told
	}
	m, err := bus.Join(cascade.TopicOf("test", nil), cascade.Handler{
		Frame: func(f cascade.Frame) {
			fmt.Println("heard", binary.BigEndian.Uint32(f.Data[8:]), binary.BigEndian.Uint64(f.Data), time.Now().UnixNano())
		},
		Reach: func(ways []cascade.Way) {
			for _, w := range ways {
				fmt.Println("way", w.Hops, w.Rate, w.RTT, time.Now().Format(time.StampMilli))
			}
		},
	})
	if err != nil {
		panic(err)
	}
	data := make([]byte, frameBytes)
	talks := role == "mouth"
	var number uint32
	for range time.Tick(frameEvery) {
		select {
		case <-told:
			talks = !talks
		default:
		}
		number++ // also without a route: that frame is lost
		if talks && len(m.Reach()) > 0 {
			binary.BigEndian.PutUint64(data, uint64(time.Now().UnixNano()))
			binary.BigEndian.PutUint32(data[8:], number)
			_ = m.Send(cascade.Frame{Class: cascade.Voice, Data: data})
		}
	}
}
