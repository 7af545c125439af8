// @ts-check
// Which messages the phone's store holds.

export const MAX_CHATS = 50;
export const MAX_MESSAGES = 200; // of each
const MAX_CHAT_CHARS = 200000; // as JSON

/** @typedef {import('../model/state.mjs').Message} Message */

/** Whether a message has not expired, and does not burn: reading it offline would not start its timer. @type {(m: Message, now: number) => boolean} */
export const mayKeep = (m, now) => !m.burn_s && !(Date.parse(m.expires) <= now);

/**
 * Returns the newest items of a list that fit into a number of characters.
 * @template T
 * @param {T[]} list oldest first
 * @param {number} chars
 */
export function newest(list, chars) {
  let left = chars;
  return list.slice(list.findLastIndex((item) => {
    left -= JSON.stringify(item).length;
    return left < 0;
  }) + 1);
}

/** Returns what may be kept of a chat. Live positions belong to the map. @type {(messages: Message[], now: number) => Message[]} */
export function excerpt(messages, now) {
  const kept = newest(messages.filter((m) => mayKeep(m, now) && !m.location?.live).slice(-MAX_MESSAGES), MAX_CHAT_CHARS);
  const texts = new Map(kept.map((m) => [m.id, m.text ?? m.file?.name])); // no quote outlives its message
  return kept.map((m) => (m.reply_to ? { ...m, reply_to: { ...m.reply_to, text: texts.get(m.reply_to.id) } } : m));
}

/** Adds or replaces a message, in the node's order. @param {Message[]} list @param {Message} m */
export function withMessage(list, m) {
  const order = (/** @type {Message} */ x) => `${x.place} ${x.id}`;
  return [...list.filter((x) => x.id !== m.id), m].sort((a, b) => (order(a) < order(b) ? -1 : 1)).slice(-MAX_MESSAGES);
}
