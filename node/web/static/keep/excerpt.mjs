// @ts-check
// Which messages the offline copy holds.

export const CHATS = 20;
export const MESSAGES = 50; // of each
export const LIFETIME_MS = 7 * 86400e3;

/** @typedef {import('../model/state.mjs').Message} Message */
/** @typedef {import('../model/state.mjs').Row} Row */
/** @typedef {{conversations: Row[], recent: Record<string, Message[]>}} Excerpt */

/**
 * Leaves out what has expired, and what burns: reading it offline would not start its timer.
 * @param {Excerpt} all
 * @param {number} now
 * @returns {Excerpt}
 */
export function excerpt(all, now) {
  const rows = all.conversations.slice(0, CHATS);
  const recent = Object.fromEntries(rows.map(({ id }) => {
    const kept = (all.recent[id] ?? []).filter((m) => !m.burn_s && !m.location?.live && !(Date.parse(m.expires) <= now)).slice(-MESSAGES);
    const quoted = (/** @type {Message} */ m) => kept.find((x) => x.id === m.reply_to.id)?.text; // no quote outlives its message
    return [id, kept.map((m) => (m.reply_to ? { ...m, reply_to: { ...m.reply_to, text: quoted(m) } } : m))];
  }));
  return { recent, conversations: rows.map((row) => ({ ...row, last: recent[row.id].at(-1) ?? null })) };
}

/** Adds or replaces a message, in the node's order. @param {Message[]} list @param {Message} m */
export function withMessage(list, m) {
  const order = (/** @type {Message} */ x) => `${x.place} ${x.id}`;
  return [...list.filter((x) => x.id !== m.id), m].sort((a, b) => (order(a) < order(b) ? -1 : 1)).slice(-MESSAGES);
}
