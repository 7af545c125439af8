// @ts-check
// The lines of a conversation: its messages in the node's order, and what stands between them.
import { h } from '../lib/dom.mjs';
import { day, t } from '../lib/i18n.mjs';
import { messageItem, remarkable, signature } from '../ui/message.mjs';

/** @typedef {import('../model/state.mjs').Message} Message */
/** @typedef {{sent: string, line: string}} Change of a room */
/**
 * @typedef {object} Entry
 * @property {string} key
 * @property {string} signature what decides whether it is drawn again
 * @property {() => HTMLElement} make
 * @property {Message} [m]
 * @property {boolean} [follows] it belongs to the message before it, and needs no name
 * @property {boolean} [caption] it is its author's reply to the file just above
 * @property {boolean} [leads] the next one belongs to it, and tells time and state for both
 */

const MINUTE_MS = 60000;

/** @param {Message} m */
const minute = (m) => Math.floor(Date.parse(m.sent) / MINUTE_MS);

/**
 * @param {Message} a
 * @param {Message} b
 */
const together = (a, b) => a.from?.id === b.from?.id && minute(a) === minute(b) && a.precedence === b.precedence;

/**
 * @param {{messages: Message[], more: boolean, newer: boolean}} thread
 * @param {Change[]} changes
 * @param {string} firstNew the message above which the unread ones begin
 */
export function entries({ messages, more, newer }, changes, firstNew) {
  /** @type {Entry[]} */
  const out = [];
  const note = (/** @type {string} */ key, /** @type {string} */ cls, /** @type {string} */ words) => out.push({ key, signature: words, make: () => h('li', { class: cls }, h('span', words)) });
  let today = '';
  const dated = (/** @type {string} */ key, /** @type {string} */ sent) => {
    if (today !== (today = new Date(sent).toDateString())) note(`d${key}`, 'day', day(sent));
  };
  let next = 0;
  const changesUntil = (/** @type {number} */ time, /** @type {boolean} */ shown) => {
    for (; next < changes.length && !(Date.parse(changes[next].sent) > time); next++) {
      if (!shown) continue;
      dated(`c${next}`, changes[next].sent);
      note(`c${next}`, 'day change', changes[next].line);
    }
  };
  messages.forEach((m, i) => {
    changesUntil(Date.parse(m.sent), i > 0 || !more);
    dated(m.id, m.sent);
    if (m.id === firstNew) note('new', 'day first-new', t('talk.new'));
    const last = out.at(-1);
    const caption = Boolean(last?.m?.file && m.text && m.reply_to?.id === last.m.id && m.from?.id === last.m.from?.id && m.precedence === last.m.precedence);
    const follows = caption || Boolean(last?.m && together(last.m, m));
    if (last?.m) last.leads = follows && !remarkable(last.m, m);
    out.push({ key: `m${m.id}`, signature: signature(m), make: () => messageItem(m), m, follows, caption });
  });
  changesUntil(Infinity, !newer);
  return out;
}
