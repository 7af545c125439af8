// @ts-check
// Conversation addresses, as in the API's "in" field: a kind, a colon and an ID. Also links to
// messages.

const DIRECT = 'dm:'; // a conversation with one person, whose id follows

/**
 * Returns the address of the direct chat with a user.
 * @param {string} user the person's id
 */
export const withPerson = (user) => DIRECT + user;

/**
 * Returns the other user's ID for a direct chat, and '' for any other conversation.
 * @param {string} to
 */
export const personIn = (to) => (to.startsWith(DIRECT) ? to.slice(DIRECT.length) : '');

/**
 * Whether a conversation is a group or a room.
 * @param {string} to
 */
export const isRoom = (to) => String(to).startsWith('room:');

/**
 * Returns the URL fragment that opens a conversation at a message.
 * @param {{conversation: string, id: string}} m
 */
export const messageLink = (m) => `#/chats/c/${encodeURIComponent(m.conversation)}/${encodeURIComponent(m.id)}`;

/**
 * Parses a URL fragment from messageLink. Both fields are '' if it names no message.
 * @param {string} hash
 */
export function messageIn(hash) {
  const [, conversation = '', id = ''] = /^#\/chats\/c\/(\w+)\/(\w+)$/.exec(hash) ?? [];
  return { conversation, id };
}
