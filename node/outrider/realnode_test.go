package main

import (
	"fmt"
	"regexp"

	"github.com/rogpeppe/go-internal/testscript"

	"outrider/field-tests/freeports"
	"outrider/field-tests/wait"
)

// loopbackSettings moves a node to free loopback ports, and sets $GOSSIP: loopback DIR.
func loopbackSettings(ts *testscript.TestScript, _ bool, args []string) {
	ports, err := freeports.Find("127.0.0.1", 2)
	ts.Check(err)
	gossip, mesh := fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])
	ts.Setenv("GOSSIP", gossip)
	ts.Check(ts.Exec("outrider", "--dir", args[0], "config", "set", "gossip.listen="+gossip, "mesh.listen="+mesh,
		"gossip.announce=false", "page.listen=", "calls.enabled=false", "federation.listen="))
}

// until runs outrider until its output matches: until PATTERN ARGS...
func until(ts *testscript.TestScript, _ bool, args []string) {
	want := regexp.MustCompile(args[0])
	ts.Check(wait.For(2*wait.Limit, "output that matches "+args[0], func() (bool, error) {
		err := ts.Exec("outrider", args[1:]...)
		return err == nil && want.MatchString(ts.ReadFile("stdout")), err
	}))
}

// capture sets a variable to the first group of a match in the last output: capture NAME PATTERN.
func capture(ts *testscript.TestScript, _ bool, args []string) {
	m := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if m == nil {
		ts.Fatalf("no match for %s", args[1])
	}
	ts.Setenv(args[0], m[1])
}
