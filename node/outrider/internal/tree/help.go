package tree

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/handbook"
	"outrider/node/outrider/internal/cli"
)

const rootLong = "Outrider: end-to-end encrypted chat, files and ATAK over a delay-tolerant mesh."

// usageTemplate follows a command's description in its help.
const usageTemplate = `Usage:
{{- if and .HasAvailableSubCommands (index .Annotations "exit-codes")}}
  {{.UseLine}} [flags]{{end}}
  {{if .HasAvailableSubCommands}}{{.CommandPath}} COMMAND{{else}}{{.UseLine}}{{end}}{{if .HasAvailableFlags}} [flags]{{end}}
{{- if .HasAvailableSubCommands}}

Commands:{{range .Commands}}{{if .IsAvailableCommand}}
  {{rpad .Name .NamePadding }} {{.Short}}{{end}}{{end}}{{end}}
{{- if .HasAvailableLocalFlags}}

Flags:
{{flagUsages .LocalFlags | trimTrailingWhitespaces}}{{end}}
{{- if .HasAvailableInheritedFlags}}

Global flags:
{{flagUsages .InheritedFlags | trimTrailingWhitespaces}}{{end}}
{{- with index .Annotations "exit-codes"}}

Exit codes: {{.}} (see outrider exit-codes){{end}}
{{- if .HasExample}}

Examples:
{{.Example}}{{end}}
`

// helpWidth is the width of the top-level help, in columns.
const helpWidth = 80

// overview is the top-level help.
func overview(root *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\nUsage: outrider [--dir DIR] [--json] COMMAND, or outrider --version\n\n", root.Long)
	for _, g := range root.Groups() {
		fmt.Fprintln(&b, g.Title)
		for _, c := range root.Commands() {
			if c.GroupID == g.ID {
				fmt.Fprintf(&b, "  %-9s %s\n", c.Name(), c.Short)
			}
		}
	}
	b.WriteString("More (described by outrider help --all):\n")
	line := " "
	for _, c := range root.Commands() {
		if c.GroupID != "" || !c.IsAvailableCommand() {
			continue
		}
		if len(line)+len(c.Name()) >= helpWidth {
			fmt.Fprintln(&b, line)
			line = " "
		}
		line += " " + c.Name()
	}
	fmt.Fprintf(&b, "%s\nExamples:\n%s\n", line, root.Example)
	return b.String()
}

func helpCmd(a *cli.App, root *cobra.Command) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:         "help [COMMAND or TOPIC]",
		Short:       "Show help for a command, or a handbook page",
		Long:        "Help prints the help of a command, or one of these handbook pages:\n\n" + topicList(),
		Example:     "  outrider help user add\n  outrider help phones",
		Annotations: cli.Exits(),
		RunE: func(_ *cobra.Command, args []string) error {
			name := strings.Join(args, " ")
			page, isTopic := handbook.Find(name)
			cmd, rest, _ := root.Find(args) // what is no command is left in rest
			switch {
			case name == "" && all:
				return a.Text(root.UsageString())
			case name == "topics":
				return a.Text("Read a handbook page with \"outrider help TOPIC\":\n\n" + topicList() + "\n")
			case isTopic && cmd != root:
				return a.Text(cmd.Long + "\n\n" + cmd.UsageString() + "\n\n" + page.Text())
			case isTopic:
				return a.Text(page.Text())
			case len(rest) == 0:
				return cmd.Help()
			case cmd == root:
				return cli.UnknownVerb(cmd, rest[0], topicNames()...)
			}
			return cli.UnknownVerb(cmd, rest[0])
		},
	}
	c.Flags().BoolVar(&all, "all", false, "describe all top-level commands")
	return c
}

func topicNames() (names []string) {
	for _, p := range handbook.Titles() {
		names = append(names, p.Topic)
	}
	return names
}

// topicList is the handbook's table of contents.
func topicList() string {
	var b strings.Builder
	for _, p := range handbook.Titles() {
		fmt.Fprintf(&b, "  %-15s %s\n", p.Topic, p.Title)
	}
	return strings.TrimRight(b.String(), "\n")
}

// helpFunc prints a command's help as text or JSON.
func helpFunc(a *cli.App, show func(*cobra.Command, []string)) func(*cobra.Command, []string) {
	return func(cmd *cobra.Command, args []string) {
		var text bytes.Buffer
		if cmd.HasParent() {
			cmd.SetOut(&text)
			show(cmd, args)
			cmd.SetOut(nil)
		} else {
			text.WriteString(overview(cmd))
		}
		if err := a.Text(text.String()); err != nil && a.WriteErr == nil {
			a.WriteErr = err
		}
	}
}
