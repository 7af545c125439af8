package wire

// StorageLockRequired is the code of the Warning that a policy requires a storage lock, and the
// node has none.
const StorageLockRequired = "storage_lock_required"

// StorageSecret unlocks a locked node. One field is set.
type StorageSecret struct {
	Passphrase string `json:"passphrase,omitempty"`
	Words      string `json:"words,omitempty"` // a recovery phrase, an admin's answer, or the content of a USB key
}

// StorageRecovery asks an admin for the words that unlock a node.
type StorageRecovery struct {
	Request       string `json:"request"`
	AdminPassword string `json:"admin_password,omitempty"`
}

// StorageRecovered is the answer to a StorageRecovery.
type StorageRecovered struct {
	Node  string `json:"node"`
	Name  string `json:"name"`
	Words string `json:"words"`
}

// ErasePassword is the first step of erasing the node.
type ErasePassword struct {
	Password string `json:"password"`
}

// EraseConfirmation is the result of the first step, and the request of the second.
type EraseConfirmation struct {
	Confirmation string `json:"confirmation"`
}

// EraseOrder orders a revoked node to erase itself.
type EraseOrder struct {
	Node          string `json:"node"` // its id, or at least the first 8 characters
	DryRun        bool   `json:"dry_run,omitempty"`
	AdminPassword string `json:"admin_password,omitempty"`
}
