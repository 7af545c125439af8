package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// openBrowser shows url with the program in $BROWSER, or else in the desktop's browser. It does
// nothing if there is neither, as in a remote shell.
func openBrowser(url string) error {
	program := os.Getenv("BROWSER")
	if program == "" && os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
		return nil
	}
	cmd := exec.Command(cmp.Or(program, "xdg-open"), url)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C must not close the browser
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("could not start a browser, so open %s yourself: %w", url, err)
	}
	go func() { _ = cmd.Wait() }()
	return nil
}
