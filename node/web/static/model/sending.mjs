// @ts-check
// Message drafts, one for each conversation. The parameter `to` is always a conversation's address.
// The modules in keep/, which are loaded after the login, store the drafts and send them.
import * as api from '../lib/api.mjs';
import { sent } from './messages.mjs';
import { changed, state } from './state.mjs';

/**
 * Returns an empty draft. Its field `more` holds extra request fields, such as the message replied
 * to.
 */
export const blankDraft = () => ({ text: '', precedence: 'ROUTINE', ttl: 0, more: null });

export function draftFor(/** @type {string} */ to) {
  if (!state.drafts.has(to)) state.drafts.set(to, blankDraft());
  return state.drafts.get(to);
}

/** Returns a draft's precedence and timers as request fields. */
export const optionsOf = (/** @type {any} */ draft) => ({ precedence: draft.precedence === 'ROUTINE' ? undefined : draft.precedence.toLowerCase(), ttl_s: draft.ttl || undefined, burn_s: draft.more?.burn_s });

/** Returns a draft's options and resets them for the next message, unless the draft still has text. */
export function takeOptions(/** @type {string} */ to) {
  const draft = draftFor(to);
  const options = optionsOf(draft);
  if (!draft.text) Object.assign(draft, { precedence: 'ROUTINE', ttl: 0, more: draft.more && { ...draft.more, burn_s: undefined } });
  changed('drafts');
  return options;
}

/** Puts an unsent text back into the draft, before anything typed since. */
export function putBack(/** @type {string} */ to, /** @type {string} */ text, /** @type {any} */ { precedence = 'routine', ttl_s: ttl = 0, ...more }) {
  const draft = draftFor(to);
  Object.assign(draft, { text: draft.text ? `${text}\n${draft.text}` : text, precedence: precedence.toUpperCase(), ttl, more: Object.keys(more).length ? more : null });
  changed('drafts');
}

/**
 * Sends a position. `once` is the request's idempotency key, from api.newKey. The position is not
 * queued if the node is unreachable, because it would be out of date later.
 */
export async function sendPosition(/** @type {string} */ to, /** @type {object} */ position, /** @type {string} */ once) {
  const m = sent(await api.sendLocation({ in: to, ...position, ...optionsOf(draftFor(to)) }, once));
  takeOptions(to);
  return m;
}

/** Appends an undelivered message's text to the draft of its conversation. */
export function writeAgain(/** @type {any} */ m) {
  const draft = draftFor(m.in);
  draft.text = draft.text ? `${draft.text}\n${m.text}` : m.text;
  draft.precedence = String(m.precedence ?? 'routine').toUpperCase();
  changed('drafts');
}
