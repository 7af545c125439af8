package panel

import (
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"sync"

	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/position"
)

// localGPSD is the only gpsd that a phone can choose.
const localGPSD = "127.0.0.1:2947"

// portPatterns match the serial ports that a phone can choose, below /dev. Names that survive
// replugging come first. serial0 is the header of a Raspberry Pi.
var portPatterns = []string{"serial/by-id/*", "ttyUSB*", "ttyACM*", "rfcomm[0-9]*", "serial0"}

var errNoPort = httpd.Fail(http.StatusNotFound, "not_found", "that serial port is not plugged in, or is in use", "choose one from the list")

// Equipment assigns the machine's serial ports to packet radios and the GPS receiver.
type Equipment struct {
	Dev    string // the directory of devices
	Radios interface {
		List() []wire.Radio
		Add(wire.RadioSettings) (wire.Radio, error)
		Remove(name string) error
	}
	GPS interface {
		Receiver() (gpsd, device string, state position.State)
		SetReceiver(gpsd, device string)
	}
	Settings config.Editor // nil if the settings cannot be changed

	mu sync.Mutex // held from finding a free port to taking it
}

// freePorts returns the paths of the unused ports, by name. A port with several names has one entry.
func (e *Equipment) freePorts() map[string]string {
	taken := map[string]bool{}
	take := func(path string) (wasFree bool) {
		device, err := filepath.EvalSymlinks(path)
		wasFree = err == nil && !taken[device]
		taken[device] = true
		return wasFree
	}
	_, receiver, _ := e.GPS.Receiver()
	take(receiver)
	for _, radio := range e.Radios.List() {
		take(radio.Device)
	}
	free := map[string]string{}
	for _, pattern := range portPatterns {
		paths, _ := filepath.Glob(filepath.Join(e.Dev, pattern)) // the patterns are valid
		for _, path := range paths {
			if take(path) {
				free[filepath.Base(path)] = path
			}
		}
	}
	return free
}

func (e *Equipment) portNames() []string {
	return httpd.OrEmpty(slices.Sorted(maps.Keys(e.freePorts())))
}

// isPort reports whether a phone could choose the device while it is plugged in.
func (e *Equipment) isPort(device string) bool {
	return slices.ContainsFunc(portPatterns, func(pattern string) bool {
		matches, _ := filepath.Match(filepath.Join(e.Dev, pattern), device)
		return matches
	})
}

func (e *Equipment) radios() []wire.NodeRadio {
	list := []wire.NodeRadio{}
	for _, radio := range e.Radios.List() {
		view := wire.NodeRadio{Name: radio.Name, State: radio.State, Neighbours: radio.Neighbours}
		if e.isPort(radio.Device) { // problems can name the device
			view.Port = filepath.Base(radio.Device)
			for _, problem := range radio.Problems {
				view.Problems = append(view.Problems, problem.Message)
			}
		}
		list = append(list, view)
	}
	return list
}

func (e *Equipment) addRadio(_ *httpd.Request, in wire.NewNodeRadio) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	device := e.freePorts()[in.Port]
	if device == "" {
		return errNoPort
	}
	_, err := e.Radios.Add(wire.RadioSettings{Kind: in.Kind, Device: device, Region: in.Region, Baud: in.Baud, Callsign: in.Callsign})
	return err
}

// removeRadio refuses a radio that the phone could not add again.
func (e *Equipment) removeRadio(name string) error {
	if slices.ContainsFunc(e.Radios.List(), func(r wire.Radio) bool { return r.Name == name && !e.isPort(r.Device) }) {
		return conflict("the web app can remove only a radio on a serial port", "ask whoever installed the node")
	}
	return e.Radios.Remove(name)
}

func (e *Equipment) gps() wire.NodeGPS {
	gpsd, device, state := e.GPS.Receiver()
	out := wire.NodeGPS{State: string(state)}
	if gpsd != "" {
		out.Source = "gpsd"
	} else if device != "" {
		out.Source = filepath.Base(device)
	}
	return out
}

// setGPS saves the setting position.source, and applies it at once.
func (e *Equipment) setGPS(_ *httpd.Request, in wire.NodeGPSChoice) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	var next config.Config
	switch in.Source {
	case e.gps().Source:
		return nil
	case "":
	case "gpsd":
		next.Position.Source = "gpsd://" + localGPSD
	default:
		next.Position.Source = e.freePorts()[in.Source]
		if next.Position.Source == "" {
			return errNoPort
		}
	}
	if e.Settings == nil {
		return conflict("this node runs inside another program, and cannot change its settings", "ask whoever installed the node")
	}
	if err := e.Settings.Set("position.source", next.Position.Source); err != nil {
		return conflict("the node cannot save its settings", "check its disk on the Status screen, or ask whoever installed the node")
	}
	e.GPS.SetReceiver(next.PositionSource())
	return nil
}
