//go:build field

package install

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// An Air carries Wi-Fi frames between the simulated radios of several PCs. Each PC's kernel module
// mac80211_hwsim hands its frames to a netlink socket, which airRelay connects to the Air. So this is
// what wmediumd is for the radios of one machine. The zero value has everybody in range.
type Air struct {
	mu     sync.Mutex
	apart  map[[2]int]bool
	ports  map[int]*airPort
	owners map[mac]radio // by the addresses from which they have sent
	frames map[mac]int   // sent by each radio
}

type mac = [6]byte

// A radio's address is 02:00:00:PC:NUMBER:00.
type radio = mac

func pcOf(r radio) int { return int(r[3]) }

// An airPort is the Air's end of one running PC.
type airPort struct {
	family uint16 // of mac80211_hwsim, in generic netlink
	out    chan []byte
	radios []radio
}

// airRelay copies netlink messages between the kernel and a virtio port. It is in Perl, which every
// Debian has.
const airRelay = `use Socket;
socket(my $kernel, 16, SOCK_RAW, 16) or die; # AF_NETLINK, NETLINK_GENERIC
setsockopt($kernel, SOL_SOCKET, 33, 1 << 22); # SO_RCVBUFFORCE
setsockopt($kernel, 270, 10, 1); # NETLINK_CAP_ACK
open(my $port, "+<", "/dev/virtio-ports/air") or die;
my ($watched, $pending) = ("", "");
vec($watched, fileno $_, 1) = 1 for $kernel, $port;
syswrite $port, "\0";
while (select(my $ready = $watched, undef, undef, undef)) {
	while (defined recv($kernel, my $message, 65536, MSG_DONTWAIT)) {
		$message = substr $message, syswrite($port, $message) // die while length $message;
	}
	next unless vec $ready, fileno $port, 1;
	sysread($port, $pending, 65536, length $pending) or die;
	while (length $pending >= 4 and length $pending >= unpack "L", $pending) {
		send $kernel, substr($pending, 0, unpack("L", $pending), ""), 0;
	}
}`

// From the kernel's mac80211_hwsim.h.
const (
	cmdRegister, cmdFrame, cmdTxInfo, cmdNewRadio = 1, 2, 3, 4

	attrReceiver, attrTransmitter, attrFrame, attrFlags, attrRate, attrSignal, attrTxInfo, attrCookie = 1, 2, 3, 4, 5, 6, 7, 8
	attrFrequency, attrAddress, attrModes                                                             = 19, 22, 23

	flagAcknowledged = 4
)

const (
	signalDBm = -50
	// Only one in beaconStride beacons is delivered, because each costs an emulated PC a millisecond.
	beaconStride = 3
	// queuedMessages is how many wait for a busy PC before frames are lost.
	queuedMessages = 512
)

type attributes map[uint16][]byte

func u32(n uint32) []byte { return binary.NativeEndian.AppendUint32(nil, n) }

func message(family uint16, command byte, attrs attributes) []byte {
	b := make([]byte, unix.NLMSG_HDRLEN+unix.GENL_HDRLEN)
	for kind, value := range attrs {
		b = binary.NativeEndian.AppendUint16(b, uint16(unix.NLA_HDRLEN+len(value)))
		b = append(binary.NativeEndian.AppendUint16(b, kind), value...)
		b = append(b, make([]byte, -len(b)&3)...)
	}
	binary.NativeEndian.PutUint32(b, uint32(len(b)))
	binary.NativeEndian.PutUint16(b[4:], family)
	binary.NativeEndian.PutUint16(b[6:], unix.NLM_F_REQUEST)
	b[unix.NLMSG_HDRLEN] = command
	return b
}

// readMessage trusts its input, which comes from the kernel of the test's own PC.
func readMessage(r io.Reader) (family uint16, attrs attributes, err error) {
	header := make([]byte, unix.NLMSG_HDRLEN)
	if _, err := io.ReadFull(r, header); err != nil {
		return 0, nil, err
	}
	body := make([]byte, int(binary.NativeEndian.Uint32(header))-len(header))
	if _, err := io.ReadFull(r, body); err != nil {
		return 0, nil, err
	}
	family, attrs = binary.NativeEndian.Uint16(header[4:]), attributes{}
	for body = body[unix.GENL_HDRLEN:]; family != unix.NLMSG_ERROR && len(body) > 0; {
		length := int(binary.NativeEndian.Uint16(body))
		attrs[binary.NativeEndian.Uint16(body[2:])] = body[unix.NLA_HDRLEN:length]
		body = body[min(length+-length&3, len(body)):]
	}
	return family, attrs, nil
}

// serve connects the PC with the given number, and gives it a radio like a Raspberry Pi's. It returns when the PC is off.
func (a *Air) serve(pc int, conn net.Conn) {
	defer conn.Close()
	if _, err := conn.Read(make([]byte, 1)); err != nil { // the relay runs
		return
	}
	_, err := conn.Write(message(unix.GENL_ID_CTRL, unix.CTRL_CMD_GETFAMILY, attributes{unix.CTRL_ATTR_FAMILY_NAME: []byte("MAC80211_HWSIM\x00")}))
	_, reply, failed := readMessage(conn)
	if errors.Join(err, failed) != nil || reply[unix.CTRL_ATTR_FAMILY_ID] == nil {
		return
	}
	p := &airPort{family: binary.NativeEndian.Uint16(reply[unix.CTRL_ATTR_FAMILY_ID]), out: make(chan []byte, queuedMessages)}
	go func() {
		for m := range p.out {
			_, _ = conn.Write(m) // reading fails too
		}
	}()
	p.send(cmdRegister, nil)
	a.mu.Lock()
	if a.ports == nil {
		a.ports, a.owners, a.frames = map[int]*airPort{}, map[mac]radio{}, map[mac]int{}
	}
	a.ports[pc] = p
	a.mu.Unlock()
	defer a.disconnect(pc, p)
	_, _ = a.AddRadio(pc, false) // the port exists
	for {
		family, attrs, err := readMessage(conn)
		if err != nil {
			return
		}
		if family == p.family && attrs[attrFrame] != nil {
			a.carry(p, attrs)
		}
	}
}

func (a *Air) disconnect(pc int, p *airPort) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ports[pc] == p {
		delete(a.ports, pc)
	}
	close(p.out)
}

func (p *airPort) send(command byte, attrs attributes) {
	select {
	case p.out <- message(p.family, command, attrs):
	default:
	}
}

// carry delivers a frame, and tells its sender whether it was acknowledged.
func (a *Air) carry(from *airPort, attrs attributes) {
	const beacon, multicast = 0x80, 1
	frame, sender := attrs[attrFrame], radio(attrs[attrTransmitter])
	a.mu.Lock()
	defer a.mu.Unlock()
	a.frames[sender]++
	flags := binary.NativeEndian.Uint32(attrs[attrFlags])
	if len(frame) >= 16 && (frame[0] != beacon || a.frames[sender]%beaconStride == 0) {
		to := mac(frame[4:])
		a.owners[mac(frame[10:])] = sender
		for pc, p := range a.ports {
			for _, r := range p.radios {
				addressed := a.owners[to] == r
				if r == sender || a.apart[[2]int{pc, pcOf(sender)}] || !addressed && to[0]&multicast == 0 {
					continue
				}
				if addressed {
					flags |= flagAcknowledged
				}
				p.send(cmdFrame, attributes{attrReceiver: r[:], attrFrame: frame, attrRate: u32(0), attrSignal: signal, attrFrequency: attrs[attrFrequency]})
			}
		}
	}
	from.send(cmdTxInfo, attributes{attrTransmitter: sender[:], attrFlags: u32(flags), attrCookie: attrs[attrCookie], attrSignal: signal, attrTxInfo: attrs[attrTxInfo]})
}

var signal = u32(1<<32 + signalDBm)

// AddRadio plugs a radio into a running PC, and returns its hardware address. The radio has one
// channel, and can be a station and an access point. With mesh it also offers 802.11s.
func (a *Air) AddRadio(pc int, mesh bool) (string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	p := a.ports[pc]
	if p == nil {
		return "", fmt.Errorf("install: PC %d is off", pc)
	}
	modes := uint32(1<<unix.NL80211_IFTYPE_STATION | 1<<unix.NL80211_IFTYPE_AP)
	if mesh {
		modes |= 1 << unix.NL80211_IFTYPE_MESH_POINT
	}
	r := radio{2, 0, 0, byte(pc), byte(len(p.radios)), 0}
	p.radios = append(p.radios, r)
	p.send(cmdNewRadio, attributes{attrAddress: r[:], attrModes: u32(modes)})
	return net.HardwareAddr(r[:]).String(), nil
}

// SetRange says whether the radios of two PCs hear each other.
func (a *Air) SetRange(pc, other int, inRange bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.apart == nil {
		a.apart = map[[2]int]bool{}
	}
	a.apart[[2]int{pc, other}], a.apart[[2]int{other, pc}] = !inRange, !inRange
}

// Frames returns how many frames the first radio of a PC has sent.
func (a *Air) Frames(pc int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.frames[radio{2, 0, 0, byte(pc), 0, 0}]
}
