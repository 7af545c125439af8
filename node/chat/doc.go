// Package chat implements messaging for users: conversations, texts, files and positions,
// read receipts, and the reasons why a message has not arrived yet.
//
// Its types are declared and documented in internal/chat. In users, a Service serves the
// users hosted on one node: unlocking a user opens the keystore and the vault and yields a
// Session, which can send and read; a locked user's messages stay encrypted on the node
// until the next login.
//
// What they promise:
//
//   - A call that sends returns when the message is durable: it survives a power cut at any
//     moment and is sent automatically, under the same message id.
//   - A recipient sees a message once, however often it arrives, and what one device sent
//     in the order it was sent.
//   - A message that expires before it was delivered, or before it was read, leaves a line
//     that says so.
//   - A clock that was wrong for a while, anybody's, leaves no trace in order,
//     stamps, keys or lifetimes.
//   - An arrived message is acknowledged only when its row and its key are
//     durable; only then is the network told to forget it.
//   - A state shown is true now. A message that cannot go on says why, and
//     what can be done.
//   - Nothing readable is handed to the store: rows, names and file names are
//     encrypted under keys that exist in the user's vault only. Row ids are
//     random and conversation ids are keyed hashes.
//
// The order of writing is the same everywhere: rows first, then the vault,
// then the mesh. A row whose key did not become durable is unreadable, was
// never acknowledged to anybody, and is swept when the user unlocks.
//
// The package does not import the agent, the store or the roster. Config declares the
// interfaces that it needs.
package chat
