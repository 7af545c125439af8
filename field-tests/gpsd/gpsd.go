// Package gpsd is a fake gpsd server (gpsd_json(5)) with one GPS receiver, whose position the
// test sets. Start with Listen.
//
// The server greets a client with VERSION, and reports no position until the client sends
// ?WATCH. It answers that with DEVICES and WATCH, and then sends TPV and SKY several times a
// second.
package gpsd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// interval is the time between reports. Real receivers report once a second; this is shorter to
// speed up tests.
const interval = 100 * time.Millisecond

// A Server is a gpsd with one receiver.
type Server struct {
	l net.Listener

	mu     sync.Mutex
	fix    bool
	lat    float64
	lon    float64
	course float64 // degrees from true north
	speed  float64 // m/s
	conns  map[net.Conn]bool
	closed bool
	wg     sync.WaitGroup
}

// Listen starts a server on a free port of the loopback. Its receiver has no
// fix before Move.
func Listen() (*Server, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("gpsd: %w", err)
	}
	s := &Server{l: l, course: 41.2, speed: 1.4, conns: map[net.Conn]bool{}}
	s.wg.Go(s.accept)
	return s, nil
}

// Source returns the server's URL for the node's setting position.source.
func (s *Server) Source() string { return "gpsd://" + s.l.Addr().String() }

// Move sets the receiver's position, in degrees, and gives it a fix.
func (s *Server) Move(lat, lon float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fix = true
	s.lat = lat
	s.lon = lon
}

// SetMotion sets the reported course, in degrees from true north, and speed, in m/s.
func (s *Server) SetMotion(course, speed float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.course = course
	s.speed = speed
}

// Close ends the server and its connections.
func (s *Server) Close() error {
	s.mu.Lock()
	s.closed = true
	err := s.l.Close()
	for c := range s.conns {
		err = errors.Join(err, c.Close())
	}
	s.mu.Unlock()
	s.wg.Wait()
	return err
}

func (s *Server) accept() {
	for {
		c, err := s.l.Accept()
		if err != nil {
			return
		}
		s.mu.Lock()
		if s.closed {
			_ = c.Close()
		} else {
			s.conns[c] = true
			s.wg.Go(func() { s.serve(c) })
		}
		s.mu.Unlock()
	}
}

// serve handles one client until it disconnects.
func (s *Server) serve(c net.Conn) {
	ctx, cancel := context.WithCancel(context.Background())
	defer func() {
		s.mu.Lock()
		if s.conns[c] {
			delete(s.conns, c)
			_ = c.Close()
		}
		s.mu.Unlock()
	}()
	defer cancel()
	if _, err := io.WriteString(c, `{"class":"VERSION","release":"3.25","rev":"3.25","proto_major":3,"proto_minor":15}`+"\n"); err != nil {
		return
	}
	in := bufio.NewScanner(c)
	var reports sync.WaitGroup
	defer reports.Wait()
	defer cancel()
	watched := false
	for in.Scan() {
		if watched || !strings.HasPrefix(in.Text(), "?WATCH=") || !strings.Contains(in.Text(), `"enable":true`) || !strings.Contains(in.Text(), `"json":true`) {
			continue
		}
		watched = true
		reports.Go(func() { s.report(ctx, c) })
	}
}

// report answers ?WATCH and then writes reports until the client disconnects.
func (s *Server) report(ctx context.Context, w io.Writer) {
	hello := `{"class":"DEVICES","devices":[{"class":"DEVICE","path":"/dev/ttyACM0","driver":"u-blox","activated":"2026-03-04T05:06:07.000Z"}]}` + "\n" +
		`{"class":"WATCH","enable":true,"json":true,"nmea":false,"raw":0,"scaled":false,"timing":false,"split24":false,"pps":false}` + "\n"
	if _, err := io.WriteString(w, hello); err != nil {
		return
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		if _, err := io.WriteString(w, s.reports(time.Now())); err != nil {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// reports returns one SKY line and one TPV line, with or without a fix.
func (s *Server) reports(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	sky := `{"class":"SKY","device":"/dev/ttyACM0","hdop":0.9,"nSat":11,"uSat":9}` + "\n"
	if !s.fix {
		return sky + `{"class":"TPV","device":"/dev/ttyACM0","mode":1}` + "\n"
	}
	return sky + fmt.Sprintf(`{"class":"TPV","device":"/dev/ttyACM0","mode":3,"time":%q,"ept":0.005,"lat":%.9f,"lon":%.9f,"altHAE":215.4,"altMSL":171.2,`+
		`"epx":3.1,"epy":3.4,"epv":8.2,"track":%.1f,"speed":%.2f,"climb":0.0,"eps":6.9,"eph":4.6}`+"\n", now.UTC().Format("2006-01-02T15:04:05.000Z"), s.lat, s.lon, s.course, s.speed)
}
