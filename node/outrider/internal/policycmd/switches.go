package policycmd

import (
	"encoding/base64"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/policy"
)

// optionFlags adds a flag to c for each policy option in policy.Table.
func optionFlags(c *cobra.Command) {
	for _, s := range policy.Table {
		if s.Kind() == policy.Lines {
			c.Flags().StringArray(s.Name, nil, s.Help)
		} else {
			c.Flags().String(s.Name, "", s.Help)
		}
	}
}

// givenOptions returns the values of the option flags that were given, by name. It validates
// them, so that a mistake is found before any password is requested.
func givenOptions(c *cobra.Command) (map[string]string, error) {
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
		if err := s.Set(new(policy.Config), value); err != nil && s.Name != "tak-gateway" { // the node resolves its names
			return nil, cli.UsageError("--%s %q: %v", s.Name, cli.Shorten(given), err)
		}
		asked[s.Name] = value
	}
	return asked, nil
}

// optionSentences describes each option that a policy sets, except files and location, which
// callers always show.
func optionSentences(v wire.Config) (sentences []string) {
	for _, s := range policy.Table {
		if value, set := v.Settings[s.Name]; set && s.Name != "files" && s.Name != "location" {
			sentences = append(sentences, s.Sentence(value))
		}
	}
	return sentences
}
