package main

import (
	"time"

	"outrider/node/api/wire"
	"outrider/offline/policy"
)

// trackHours reads --keep-tracks; nil leaves it as it was.
func trackHours(text string) (*int, error) {
	switch text {
	case "":
		return nil, nil
	case "off":
		return new(0), nil
	}
	d, err := parseSpan(text, time.Hour, policy.MaxKeepTracks)
	if err != nil || d%time.Hour != 0 {
		return nil, usageError("--keep-tracks %q: give whole hours or days from 1h to 30d, or off", shorten(text))
	}
	return new(int(d / time.Hour)), nil
}

func showKeptTracks(a *app, v wire.Config) {
	if v.KeepTracksH > 0 {
		a.printf("tracks     of group %s are kept for %s\n", clean(v.Group), spanText(time.Duration(v.KeepTracksH)*time.Hour))
	}
}
