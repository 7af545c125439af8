package doctor

import (
	"context"
	"fmt"
	"time"
)

// An Ending is an expiring or expired certificate that does not renew itself.
type Ending struct {
	Who  string // the holder: its kind, and its name or ID
	Ends time.Time
	Cure string // how to renew the certificate
}

// maxListedEndings is how many certificates get their own finding. One more finding counts the rest.
const maxListedEndings = 5

// checkEndings warns, weeks ahead, of users and nodes whose certificates expire.
func checkEndings(_ context.Context, e Env) (out []Finding) {
	list, now := e.Running.Endings, e.Now()
	if now.Before(e.Folder.Floor) { // Floor is a lower bound on the true time, and the node never uses an earlier time either
		now = e.Folder.Floor
	}
	for i, x := range list {
		if i == maxListedEndings {
			x.Who = fmt.Sprintf("%d further users and nodes", len(list)-i)
		}
		words := []string{"who", x.Who, "end", x.Ends.Local().Format("2006-01-02"), "cure", x.Cure}
		if x.Ends.After(now) {
			out = append(out, found("certificates-end", words...))
		} else {
			out = append(out, found("certificates-ended", words...))
		}
		if i == maxListedEndings {
			break
		}
	}
	return out
}
