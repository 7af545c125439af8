package sso

import (
	"encoding/json"
	"errors"
	"fmt"

	"golang.org/x/oauth2"
)

// logFailure tells the admin why a step failed. Anybody can start a sign-on, so entries are limited.
func (c *Client) logFailure(step string, err error) {
	if c.entries.Allow() {
		c.log.Warn("single sign-on failed", "step", step, "reason", fmt.Sprintf("%.300s", reason(err)))
	}
}

// reason returns the error code and description of an OAuth response, but never its whole body,
// which may repeat the request's secrets.
func reason(err error) string {
	answer, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return err.Error()
	}
	fields := struct {
		Code        string `json:"error"`
		Description string `json:"error_description"`
	}{answer.ErrorCode, answer.ErrorDescription}
	_ = json.Unmarshal(answer.Body, &fields) // without them, the status is all that is known
	return fmt.Sprintf("HTTP %d %s %s", answer.Response.StatusCode, fields.Code, fields.Description)
}
