package chatcmd

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat/history"
	"outrider/node/outrider/internal/cli"
)

// RetryCmd returns the command that sends a message again.
func RetryCmd(a *cli.App) *cobra.Command {
	c := actOnMessage(a, "retry", "Resend a message that is not delivered yet",
		`Retry sends a queued or failed message again with the same id, so recipients
never see it twice. If it is on its way, retry checks that its carriers still
have it and that its readers can open it, and sends it again if not. The node
also does this by itself, at growing intervals.

A message that waits because a recipient has a new key goes to that key. With
--new-keys in place of MESSAGE, all such messages do. Verify the keys first.`)
	c.Example += "\n  outrider message retry --new-keys"
	newKeys := c.Flags().Bool("new-keys", false, "send all messages that wait because a recipient has a new key")
	c.Args = func(cmd *cobra.Command, args []string) error {
		if *newKeys {
			return cobra.ExactArgs(0)(cmd, args)
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *newKeys {
			return retryForNewKeys(cmd.Context(), a)
		}
		return postAction(cmd.Context(), a, args[0], "retry")
	}
	return c
}

// retryForNewKeys retries each failure that waits for the user's consent.
func retryForNewKeys(ctx context.Context, a *cli.App) error {
	failures, err := cli.LookUp[wire.Messages](ctx, a, "/v1/failures")
	if err != nil {
		return err
	}
	retried := 0
	for _, m := range failures.Messages {
		if m.ReasonCode != history.FailKeyChanged {
			continue
		}
		retried++
		var sent wire.Message
		if err := a.Do(ctx, http.MethodPost, "/v1/messages/"+m.ID+"/retry", nil, &sent, func() { ShowSent(a, sent) }); err != nil {
			return err
		}
	}
	if retried == 0 && !a.JSON {
		a.Printf("no message waits for a new key\n")
	}
	return nil
}
