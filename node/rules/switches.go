package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/node/chat"
	"outrider/offline/policy"
)

// setSwitches sets the policy options that q requests.
func setSwitches(c *policy.Config, q NewConfig) error {
	asked := ownFields(q)
	for name, value := range q.Settings {
		if _, twice := asked[name]; twice {
			return &chat.Plain{Text: name + " is given twice: as a field and among the settings", Is: chat.ErrInvalid}
		}
		asked[name] = value
	}
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		s, ok := policy.Find(name)
		if !ok {
			return &chat.Plain{Text: fmt.Sprintf("there is no policy option %.40q; outrider policy set --help lists them", name), Is: chat.ErrInvalid}
		}
		if s.NetworkWide && c.Group != policy.Default && asked[name] != s.Default() {
			return &chat.Plain{Text: name + " holds for the whole network: set it for the group default", Is: chat.ErrInvalid}
		}
		if err := s.Set(c, asked[name]); err != nil {
			return &chat.Plain{Text: name + ": " + err.Error(), Is: chat.ErrInvalid}
		}
	}
	if c.Group == policy.Default && c.Switches.MayErase {
		return &chat.Plain{Text: "may-erase is for named people: set it for a group other than default", Is: chat.ErrInvalid}
	}
	if c.Group == policy.Default && c.Switches.MayOperate {
		return &chat.Plain{Text: "may-operate is for named people: name them with outrider node operator add", Is: chat.ErrInvalid}
	}
	return nil
}

// ownFields returns, by name, the options that q sets through dedicated fields instead of Settings.
func ownFields(q NewConfig) map[string]string {
	out := map[string]string{}
	for name, on := range map[string]*bool{"files": q.Files, "location": q.Location, "atak": q.ATAK, "read-receipts": q.ReadReceipts, "previews": q.Previews} {
		if on != nil {
			out[name] = map[bool]string{true: policy.On, false: policy.Off}[*on]
		}
	}
	if q.KeepDays != nil {
		out["keep-days"] = fmt.Sprint(*q.KeepDays)
	}
	if q.KeepTracksH != nil {
		out["keep-tracks"] = policy.SpanText(time.Duration(*q.KeepTracksH) * time.Hour)
	}
	return out
}

// checkBots requires the members of a group of bots to have names that end in "bot". The name
// alone does not make a user a bot: Talbot is a person.
func (d Service) checkBots(c policy.Config) error {
	if !c.Switches.Bot {
		return nil
	}
	if c.Group == policy.Default {
		return &chat.Plain{Text: "bots are named one by one, in a group of their own", Is: chat.ErrInvalid}
	}
	for _, id := range c.Members {
		if name := d.nameOf(id); !strings.HasSuffix(strings.ToLower(name), "bot") {
			return &chat.Plain{Text: fmt.Sprintf("the name of a bot ends in bot, and %q does not; nothing was changed", name), Is: chat.ErrInvalid}
		}
	}
	return nil
}

// checkPrivileged is called for an admin who lacks some admin role. It refuses a change to a
// privileged option, which nodes would ignore from such an admin. The list holds the versions
// that c was derived from.
func checkPrivileged(c policy.Config, from []policy.Version) error {
	base := policy.Base(from).Config
	for _, s := range policy.Table {
		if s.Privileged && s.Value(c) != s.Value(base) {
			return &chat.Plain{Text: "only an admin with all roles may change " + s.Name + "; outrider admin list shows who may", Is: chat.ErrRole}
		}
	}
	return nil
}
