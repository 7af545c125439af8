package packetradio

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/transport/modem"
)

const maxRadios = 8

var errNoRadio = httpd.Fail(http.StatusNotFound, "not_found", "there is no radio of that name", "see `outrider radio list`")

func conflict(hint, format string, args ...any) error {
	return httpd.Fail(http.StatusConflict, "wrong_state", fmt.Sprintf(format, args...), hint)
}

// Add stores a radio and starts it. Its device need not be plugged in. Without a name it is called after its kind.
func (s *Service) Add(in wire.RadioSettings) (wire.Radio, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if in.Name == "" {
		in.Name = in.Kind
		for n := 2; s.taken(in.Name); n++ {
			in.Name = in.Kind + strconv.Itoa(n)
		}
	}
	switch {
	case s.taken(in.Name):
		return wire.Radio{}, conflict("choose another name, or use `outrider radio set`", "%s is the name of a radio or network interface", in.Name)
	case len(s.all()) >= maxRadios:
		return wire.Radio{}, conflict("remove one first", "a node has at most %d radios", maxRadios)
	}
	return s.put(in)
}

func (s *Service) taken(name string) bool {
	return s.find(name) != nil || slices.Contains(s.d.Interfaces(), name)
}

// Set replaces a radio's settings and opens it again.
func (s *Service) Set(in wire.RadioSettings) (wire.Radio, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.find(in.Name) == nil {
		return wire.Radio{}, errNoRadio
	}
	return s.put(in)
}

func (s *Service) put(in wire.RadioSettings) (none wire.Radio, _ error) {
	checked, err := check(in)
	if err != nil {
		return none, httpd.BadRequest("%v", err)
	}
	in = checked.RadioSettings
	in.Device = modem.StableName(in.Device)
	others := s.without(in.Name)
	if i := slices.IndexFunc(others, func(r *radio) bool { return r.Device == in.Device }); i >= 0 {
		return none, conflict("change it with `outrider radio set`", "radio %s uses that device already", others[i].Name)
	}
	if err := s.storage.save(listFile, append(settingsOf(others), in)); err != nil {
		return none, err
	}
	if old := s.find(in.Name); old != nil {
		old.stop() // its successor reads the duty account
	}
	r, err := s.newRadio(in)
	if err != nil {
		return none, err
	}
	s.setRadios(append(others, r))
	s.saveMet()
	s.start(r)
	return s.view(r), nil
}

// Remove stops a radio. Its duty account stays, so adding it again gives no fresh budget.
func (s *Service) Remove(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, others := s.find(name), s.without(name)
	if r == nil {
		return errNoRadio
	}
	if err := s.storage.save(listFile, settingsOf(others)); err != nil {
		return err
	}
	s.setRadios(others)
	r.stop()
	return nil
}

func (s *Service) setRadios(list []*radio) {
	s.radios.Store(&list)
	if s.d.Changed != nil {
		s.d.Changed()
	}
}

func (s *Service) without(name string) []*radio {
	return slices.DeleteFunc(slices.Clone(s.all()), func(r *radio) bool { return r.Name == name })
}

func settingsOf(radios []*radio) (list []wire.RadioSettings) {
	for _, r := range radios {
		list = append(list, r.RadioSettings)
	}
	return list
}
