package policycmd

import (
	"encoding/base64"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/policy"
)

// switchFlags gives a verb a flag for each switch.
func switchFlags(c *cobra.Command) {
	for _, s := range policy.Table {
		if s.Kind() == policy.Lines {
			c.Flags().StringArray(s.Name, nil, s.Help)
		} else {
			c.Flags().String(s.Name, "", s.Help)
		}
	}
}

// switchesAsked are the values of the flags that were given, checked before any password is asked for.
func switchesAsked(c *cobra.Command) (map[string]string, error) {
	asked := map[string]string{}
	for _, s := range policy.Table {
		value := c.Flag(s.Name).Value.String()
		if list, ok := c.Flag(s.Name).Value.(interface{ GetSlice() []string }); ok {
			value = strings.Join(list.GetSlice(), "\n")
		}
		if value == "" {
			continue
		}
		given := value
		if s.Kind() == policy.Image && value != policy.None {
			raw, err := cli.ReadWhole(value, policy.MaxLogo)
			if err != nil {
				return nil, err
			}
			value = base64.StdEncoding.EncodeToString(raw)
		}
		if err := s.Set(new(policy.Config), value); err != nil {
			return nil, cli.UsageError("--%s %q: %v", s.Name, cli.Shorten(given), err)
		}
		asked[s.Name] = value
	}
	return asked, nil
}

// switchesSet says what a version sets, but for files and positions, which are always shown.
func switchesSet(v wire.Config) (sentences []string) {
	for _, s := range policy.Table {
		if value, set := v.Settings[s.Name]; set && s.Name != "files" && s.Name != "location" {
			sentences = append(sentences, s.Sentence(value))
		}
	}
	return sentences
}
