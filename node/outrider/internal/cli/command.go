package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const AnnotationExit = "exit-codes"

// Exits documents which exit codes a verb can end with, beside 0, 1 and 2.
func Exits(codes ...ExitCode) map[string]string {
	slices.Sort(codes)
	list := []string{"0", "1", "2"}
	for _, c := range codes {
		list = append(list, fmt.Sprint(int(c)))
	}
	return map[string]string{AnnotationExit: strings.Join(list, ", ")}
}

// DefaultAction gives a name to what a top-level command does without a subcommand.
func DefaultAction(parent *cobra.Command, name, short string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short, Long: parent.Long, Example: "  outrider " + parent.Name() + " " + name,
		Args: cobra.NoArgs, Annotations: parent.Annotations, RunE: parent.RunE,
	}
}

func Former(name string, c *cobra.Command) *cobra.Command {
	c.Use, c.Hidden = name+strings.TrimPrefix(c.Use, c.Name()), true
	return c
}

// FormerFlag accepts a released spelling for one of a command's flags.
func FormerFlag(c *cobra.Command, old, current string) {
	c.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == old {
			name = current
		}
		return pflag.NormalizedName(name)
	})
}
