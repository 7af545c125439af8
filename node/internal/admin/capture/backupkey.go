package capture

import (
	"context"
	"encoding/base64"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/base/nodekey"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/deeplink"
)

// maxBackupAdmins is how many full admins can get the passphrase of one backup.
const maxBackupAdmins = 16

var backupInfo = []byte("outrider-backup-passphrase-1")

// BackupKey generates the passphrase for a backup that its maker must not be able to open. From
// the request, a full admin gets the passphrase. The request holds the node's id and the
// passphrase, encrypted to each admin, in base64 with dots between the entries.
func (s Standby) BackupKey() (passphrase, request string, err error) {
	admins := s.fullAdmins()
	if len(admins) == 0 {
		return "", "", &chat.Plain{Text: "this node knows no admin with all roles, so nobody could open the backup; let it meet another node", Is: chat.ErrState}
	}
	passphrase, err = deeplink.Words()
	if err != nil {
		return "", "", err
	}
	node := s.Home.ID()
	var entries []string
	for _, admin := range admins[:min(len(admins), maxBackupAdmins)] {
		entry, err := nodekey.Encrypt(admin.NodeID(), backupInfo, slices.Concat(node[:], []byte(passphrase)))
		if err != nil {
			return "", "", err
		}
		entries = append(entries, base64.RawURLEncoding.EncodeToString(entry))
	}
	return passphrase, strings.Join(entries, "."), nil
}

// openBackupKey decrypts an admin's entry. It skips damaged ones, and accepts a request that
// joins both copies in a backup.
func openBackupKey(request string, admin identity.PrivateKey) (node identity.NodeID, passphrase string, ok bool) {
	for _, text := range strings.SplitN(request, ".", 2*maxBackupAdmins) {
		entry, _ := base64.RawURLEncoding.DecodeString(text) // a damaged entry fails to decrypt
		if plain, err := nodekey.Decrypt(admin, backupInfo, entry); err == nil && len(plain) > len(node) {
			return identity.NodeID(plain), string(plain[len(node):]), true
		}
	}
	return node, "", false
}

// BackupRoutes returns the route at which an admin answers a request of [Standby.BackupKey].
func BackupRoutes(a Admin) (t httpd.Table) {
	t.Handle("POST /v1/admin/backup/recover", httpd.Admins, httpd.Posted(a.recoverBackup)).Describe(httpd.Doc{
		Summary: "Get the passphrase of a backup", Request: wire.StorageRecovery{}, Response: wire.StorageRecovered{},
		Text: "For a backup from the web app. Takes the `request` that follows `outrider-backup-key:` in the file's last line, and " +
			"the typed `admin_password` of an admin with all roles. `words` is the passphrase. The backup of a revoked node is `409`.",
	})
	return t
}

func (a Admin) recoverBackup(ctx context.Context, in wire.StorageRecovery) (out wire.StorageRecovered, err error) {
	signer, err := a.signer(ctx, in.AdminPassword)
	if err != nil {
		return out, err
	}
	node, passphrase, ok := openBackupKey(in.Request, signer.Key)
	if !ok {
		return out, httpd.BadRequest("this admin cannot open the backup; ask one who had all roles when it was made")
	}
	if a.Office.Roster.KeyRevoked(identity.PublicKey(node)) {
		return out, &chat.Plain{Text: "the backup is of a revoked node, and stays closed", Is: chat.ErrState}
	}
	return wire.StorageRecovered{Node: node.String(), Name: a.NameOf(node), Words: passphrase}, nil
}
