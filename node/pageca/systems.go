package pageca

import (
	"fmt"
	"slices"
	"strings"
)

// A system is an operating system or browser with its own way to install a CA.
type system struct {
	ID     string // prefix of its keys in the language files
	Name   string // empty if the name is translated, under the key ID
	Path   string // of the certificate, in the format that the system wants
	Button string // key of the download button's label

	agents   []string // parts of a User-Agent header that indicate it
	controls []string // for each step, the control that its picture shows; empty for no picture
	tablet   string   // ID of the system whose tablets send this system's User-Agent
}

// systems is in the order of detection: Android also says Linux, and iOS also says Mac.
var systems = []system{
	{ID: "android", Name: "Android", Path: PathDER, Button: "get", agents: []string{"Android"}, controls: []string{"search", "tap", "compare"}},
	{ID: "ios", Path: PathProfile, Button: "get.profile", agents: []string{"iPhone", "iPad"}, controls: []string{"tap", "compare", "tap", "switch"}},
	{ID: "firefox", Path: PathDER, Button: "get", agents: []string{"Firefox/"}, controls: []string{"tap", "compare", "switch", ""}},
	{ID: "windows", Name: "Windows", Path: PathDER, Button: "get", agents: []string{"Windows"}, controls: []string{"tap", "", "tap"}},
	{ID: "macos", Name: "macOS", Path: PathDER, Button: "get", agents: []string{"Macintosh"}, controls: []string{"tap", "compare", "tap"}, tablet: "ios"},
	{ID: "linux", Name: "Linux", Path: PathPEM, Button: "get.pem", agents: []string{"Linux"}, controls: []string{"", "", ""}, tablet: "android"},
}

// A guide is the instructions for one system in one language.
type guide struct {
	system
	Words words
	// Only is "touch" or "mouse" if the style sheet is to show the guide only on such devices.
	Only string
}

// A step is one instruction, with a sketch of the screen on which it is done.
type step struct{ Key, Control, Screen, Label string }

// File returns a relative URL, because the page is also served under the web app's /install/.
func (g guide) File() string { return g.Path[1:] }

// Steps returns the guide's steps in order.
func (g guide) Steps() (steps []step) {
	for i, control := range g.controls {
		key := fmt.Sprint(g.ID, ".", i+1)
		screen, label, _ := strings.Cut(g.Words.CA.Plain(key+".picture"), " > ")
		steps = append(steps, step{Key: key, Control: control, Screen: screen, Label: strings.ReplaceAll(label, "{name}", g.Words.ca.Name())})
	}
	return steps
}

func allGuides(w words) (all []guide) {
	for _, s := range systems {
		all = append(all, guide{system: s, Words: w})
	}
	return all
}

// detect returns the guide for a User-Agent header: none if it is unknown, and two if it may come
// from either a computer or a tablet.
func detect(all []guide, agent string) []guide {
	for _, g := range all {
		if !slices.ContainsFunc(g.agents, func(part string) bool { return strings.Contains(agent, part) }) {
			continue
		}
		if g.tablet == "" {
			return []guide{g}
		}
		tablet := all[slices.IndexFunc(all, func(other guide) bool { return other.ID == g.tablet })]
		g.Only, tablet.Only = "mouse", "touch"
		return []guide{g, tablet}
	}
	return nil
}
