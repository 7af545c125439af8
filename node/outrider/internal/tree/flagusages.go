package tree

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func init() { cobra.AddTemplateFunc("flagUsages", flagUsages) }

// flagUsages lists flags as pflag does, but without "[=true|false]" after each boolean one.
func flagUsages(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.VisitAll(func(f *pflag.Flag) {
		listed := *f
		if f.Value.Type() == "bool" {
			listed.Value = untypedValue{f.Value}
			listed.NoOptDefVal = ""
		}
		shown.AddFlag(&listed)
	})
	return shown.FlagUsages()
}

// An untypedValue has no type for pflag to print.
type untypedValue struct{ pflag.Value }

func (untypedValue) Type() string { return "" }
