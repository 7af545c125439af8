// @ts-check
// Drafts. What keeps and sends them is in keep/, which is fetched after the login.
import * as api from '../lib/api.mjs';
import { sent } from './messages.mjs';
import { changed, state } from './state.mjs';

/** more has further fields of the request, such as what is answered. */
export const blankDraft = () => ({ text: '', precedence: 'ROUTINE', ttl: 0, more: null });

export function draftFor(/** @type {string} */ to) {
  if (!state.drafts.has(to)) state.drafts.set(to, blankDraft());
  return state.drafts.get(to);
}

/** Precedence and timers of a draft as fields of a request. */
export const optionsOf = (/** @type {any} */ d) => ({ precedence: d.precedence === 'ROUTINE' ? undefined : d.precedence.toLowerCase(), ttl_s: d.ttl || undefined, burn_s: d.more?.burn_s });

/** The same, once: what is sent next is ordinary again, unless it is already typed. */
export function takeOptions(/** @type {string} */ to) {
  const d = draftFor(to);
  const options = optionsOf(d);
  if (!d.text) Object.assign(d, { precedence: 'ROUTINE', ttl: 0, more: d.more && { ...d.more, burn_s: undefined } });
  changed('drafts');
  return options;
}

/** Puts what was not sent back into the draft, in front of what was typed since. */
export function putBack(/** @type {string} */ to, /** @type {string} */ text, /** @type {any} */ { precedence = 'routine', ttl_s: ttl = 0, ...more }) {
  const d = draftFor(to);
  Object.assign(d, { text: d.text ? `${text}\n${d.text}` : text, precedence: precedence.toUpperCase(), ttl, more: Object.keys(more).length ? more : null });
  changed('drafts');
}

/** Shares a position; once names the act, see api.newKey. It does not wait for the node: later it would be untrue. */
export async function sendPosition(/** @type {string} */ to, /** @type {object} */ position, /** @type {string} */ once) {
  const m = sent(await api.sendLocation({ in: to, ...position, ...optionsOf(draftFor(to)) }, once));
  takeOptions(to);
  return m;
}

/** Puts the text of a message that ended into the draft to the same conversation. */
export function writeAgain(/** @type {any} */ m) {
  const d = draftFor(m.in);
  d.text = d.text ? `${d.text}\n${m.text}` : m.text;
  d.precedence = String(m.precedence ?? 'routine').toUpperCase();
  changed('drafts');
}
