// Package boot is the supervisor: it chooses the program and settings that a node starts with,
// and watches each change through a trial period. The service can write only its data
// directory, so it cannot replace the installed program. That program stays, starts the newer
// one from the data directory, and can roll back.
//
// Start with [Guard.Run]. The node and the supervisor communicate through [State].
//
// Invariants:
//
//   - The node writes the state only to begin a trial or to refuse an order, and only while no
//     trial is in progress. The supervisor makes all other changes. Each step is one write.
//   - A program is complete on disk before the state names it.
//   - During its trial, a version must not store anything that the previous one cannot read.
//   - An installed supervisor knows later versions only through the state, the variable Guarded
//     and GET /v1/nodes/pulse. These must keep their meaning.
package boot

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"outrider/node/config"
	"outrider/node/fleet/note"
	"outrider/store/keep"
)

// Folder is the subdirectory of the data directory that holds fleet state and programs.
const Folder = "fleet"

// A Setup is the program and remote settings that a node is started with.
type Setup struct {
	Package  []byte          `json:"package,omitempty"` // the signed order; nil for the installed program
	Root     []byte          `json:"root,omitempty"`    // root record of the network that signed it
	Settings []config.Pushed `json:"settings,omitempty"`
}

// A Trial is a setup that has not passed its trial period yet.
type Trial struct {
	Setup
	Update  bool          `json:"update"` // false for a change of settings
	Order   uint64        `json:"order"`
	Watch   time.Duration `json:"watch_ns"`  // how long the node must keep answering
	Within  time.Duration `json:"within_ns"` // how soon it must have a neighbour
	Contact bool          `json:"contact"`   // passing requires a neighbour
	Starts  int           `json:"starts"`    // starts that ended without a verdict

	Rollback bool   `json:"rollback,omitempty"` // an admin has ordered the previous program
	Fallback bool   `json:"fallback,omitempty"` // the node itself gives up a proven setup
	Why      string `json:"why,omitempty"`      // the reason for a Fallback
}

// State is the boot state, which decides what the next start runs.
type State struct {
	Proven   Setup        `json:"proven"`
	Previous Setup        `json:"previous,omitzero"` // the program before the last update, the settings before their last change
	Trial    *Trial       `json:"trial,omitempty"`
	Update   note.Outcome `json:"update,omitzero"` // the outcome of the last order that was tried or refused
	Settings note.Outcome `json:"settings,omitzero"`
}

// Setup returns the setup on trial, or else the proven one.
func (s State) Setup() Setup {
	if s.Trial != nil {
		return s.Trial.Setup
	}
	return s.Proven
}

// Begin puts a setup on trial.
func (s *State) Begin(t Trial) {
	s.Trial = &t
	if !t.Fallback {
		*s.outcome() = note.Outcome{Order: t.Order, State: note.Trying}
	}
}

// end ends the trial. If why is empty, the trial's setup becomes the proven one.
func (s *State) end(why string) {
	t, o := s.Trial, s.outcome()
	s.Trial = nil
	if why != "" {
		if !t.Fallback {
			o.State, o.Why = note.Back, why
		}
		return
	}
	was := s.Proven
	s.Proven = t.Setup
	switch {
	case t.Fallback:
		if !bytes.Equal(was.Package, t.Package) {
			s.Update.State = note.Back
			s.Update.Why = t.Why
			s.Previous.Package = nil
			s.Previous.Root = nil
		}
		if !slices.Equal(was.Settings, t.Settings) {
			s.Settings.State = note.Back
			s.Settings.Why = t.Why
			s.Previous.Settings = nil
		}
		return
	case t.Rollback:
		s.Previous.Package, s.Previous.Root = nil, nil
	case t.Update:
		s.Previous.Package, s.Previous.Root = was.Package, was.Root
	default:
		s.Previous.Settings = was.Settings
	}
	o.State, o.Why = note.Done, ""
}

func (s *State) outcome() *note.Outcome {
	if s.Trial.Update {
		return &s.Update
	}
	return &s.Settings
}

func statePath(dir string) string { return filepath.Join(dir, Folder, "boot") }

func parse(raw []byte) (s State, err error) {
	err = json.Unmarshal(raw, &s)
	return s, err
}

// Load reads the state in a data directory, and changes nothing. On an error the state is empty.
func Load(dir string) (State, error) {
	raw, _, err := keep.Look(statePath(dir), func(raw []byte) error { _, err := parse(raw); return err })
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	if err != nil {
		return State{}, fmt.Errorf("boot: %w", err)
	}
	return parse(raw)
}

// Save makes the state durable.
func (s State) Save(dir string) error {
	raw, err := json.Marshal(s)
	if err == nil {
		err = MakeFolder(dir)
	}
	if err == nil {
		err = keep.Write(statePath(dir), raw)
	}
	return err
}

// MakeFolder creates Folder durably, if it does not exist.
func MakeFolder(dir string) error {
	err := os.Mkdir(filepath.Join(dir, Folder), 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return keep.SyncDir(dir)
}
