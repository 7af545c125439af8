// @ts-check
// What one writes to, as the API's field in has it: a kind, a colon and an id.

const DIRECT = 'dm:'; // a conversation with one person, whose id follows

/**
 * The conversation with one person.
 * @param {string} user the person's id
 */
export const withPerson = (user) => DIRECT + user;

/**
 * The id of the person whom a conversation is with, '' for a group.
 * @param {string} to
 */
export const personIn = (to) => (to.startsWith(DIRECT) ? to.slice(DIRECT.length) : '');

/**
 * Whether a conversation is a group or a room.
 * @param {string} to
 */
export const isRoom = (to) => String(to).startsWith('room:');

/**
 * The address that opens a conversation at a message.
 * @param {{conversation: string, id: string}} m
 */
export const messageLink = (m) => `#/chats/c/${encodeURIComponent(m.conversation)}/${encodeURIComponent(m.id)}`;

/**
 * The message that an address names; id is '' when it names none.
 * @param {string} hash
 */
export function messageIn(hash) {
  const [, conversation = '', id = ''] = /^#\/chats\/c\/(\w+)\/(\w+)$/.exec(hash) ?? [];
  return { conversation, id };
}
