// @ts-check
// Drafts, and sending them.
import * as api from '../lib/api.mjs';
import { sent } from './messages.mjs';
import { soon } from './refresh.mjs';
import { conversationIn } from './rows.mjs';
import { changed, isOwn, on, state } from './state.mjs';

export function draftFor(/** @type {string} */ to) {
  if (!state.drafts.has(to)) state.drafts.set(to, { text: '', precedence: 'ROUTINE', ttl: 0, unsure: null, key: null });
  return state.drafts.get(to);
}

const options = (/** @type {any} */ d) => ({ precedence: d.precedence === 'ROUTINE' ? undefined : d.precedence.toLowerCase(), ttl_s: d.ttl || undefined });

/**
 * Sends the draft's text and empties the draft for the next one. Until the node
 * has said that the message is durable its text is held here, and put back in
 * front of what was typed since when that does not happen. When no answer came
 * the node may have taken it all the same: then the draft is marked unsure and
 * settled by what the node tells next.
 */
export async function sendDraft(/** @type {string} */ to) {
  const d = draftFor(to);
  const { text, precedence, ttl, more } = d;
  const body = { in: to, text, ...options(d), ...more };
  const known = new Set((state.threads.get(conversationIn(to)?.id ?? '')?.messages ?? []).map((m) => m.id));
  if (d.key?.of !== JSON.stringify(body)) d.key = { of: JSON.stringify(body), once: api.newKey() }; // sent again unchanged, it is the same act
  const { key } = d;
  Object.assign(d, { text: '', precedence: 'ROUTINE', ttl: 0, unsure: null, more: null });
  changed('drafts');
  try {
    const m = await api.send(body, key.once);
    d.key = null; // the same words again are another message
    return sent(m);
  } catch (/** @type {any} */ e) {
    Object.assign(d, { text: d.text ? `${text}\n${d.text}` : text, precedence, ttl, key, more });
    d.unsure = e.code === 'unreachable' ? { text, known } : null;
    for (const thread of state.threads.values()) settleDrafts(thread.messages); // its event may have been faster than the failure
    changed('drafts');
    if (d.unsure === null && e.code === 'unreachable') return null;
    soon('thread');
    throw e;
  }
}

on('thread', () => state.threads.forEach((thread) => settleDrafts(thread.messages)));

/** Empties drafts whose message turned out to be sent although the answer was lost. */
function settleDrafts(/** @type {any[]} */ messages) {
  for (const [to, d] of state.drafts) {
    if (!d.unsure) continue;
    const { text, known } = d.unsure;
    if (!messages.some((m) => isOwn(m) && m.in === to && m.text === text && !known.has(m.id))) continue;
    if (d.text === text) Object.assign(d, { text: '', precedence: 'ROUTINE', ttl: 0 });
    else if (d.text.startsWith(`${text}\n`)) d.text = d.text.slice(text.length + 1);
    Object.assign(d, { unsure: null, key: null, more: null });
    changed('drafts');
  }
}

/** Shares a position; once names the act, see api.newKey. */
export async function sendPosition(/** @type {string} */ to, /** @type {object} */ position, /** @type {string} */ once) {
  const d = draftFor(to);
  const m = sent(await api.sendLocation({ in: to, ...position, ...options(d) }, once));
  Object.assign(d, { precedence: 'ROUTINE', ttl: 0 });
  return m;
}

/** Uploads files to a conversation, one after the other; each has a row in uploads until it is done or dismissed. */
export function sendFiles(/** @type {string} */ to, /** @type {Iterable<File>} */ files) {
  const list = state.uploads.get(to) ?? [];
  state.uploads.set(to, list);
  const idle = !list.some((u) => !u.error);
  for (const file of files) list.push({ once: api.newKey(), file, name: file.name, size: file.size, sent: 0, options: options(draftFor(to)) });
  changed('uploads');
  if (idle) next(to, list);
}

async function next(/** @type {string} */ to, /** @type {any[]} */ list) {
  const u = list.find((x) => !x.error);
  if (!u) return;
  try {
    const { done, abort } = api.upload(to, u.file, u.options, u.once, (/** @type {number} */ n) => { u.sent = n; changed('uploads'); });
    u.abort = abort;
    sent(await done);
    list.splice(list.indexOf(u), 1);
  } catch (/** @type {any} */ e) {
    if (e.code === 'aborted') list.splice(list.indexOf(u), 1);
    else u.error = e;
  }
  changed('uploads');
  if (state.uploads.get(to) === list) next(to, list);
}

export function retryUpload(/** @type {string} */ to, /** @type {any} */ u) {
  const list = state.uploads.get(to) ?? [];
  const idle = !list.some((x) => !x.error);
  Object.assign(u, { error: null, sent: 0 });
  changed('uploads');
  if (idle) next(to, list);
}

export function dismissUpload(/** @type {string} */ to, /** @type {any} */ u) {
  const list = state.uploads.get(to) ?? [];
  if (u.abort && !u.error) u.abort();
  else {
    const i = list.indexOf(u);
    if (i >= 0) list.splice(i, 1);
  }
  changed('uploads');
}

/** Puts the text of a message that ended into the draft to the same conversation. */
export function writeAgain(/** @type {any} */ m) {
  const d = draftFor(m.in);
  d.text = d.text ? `${d.text}\n${m.text}` : m.text;
  d.precedence = String(m.precedence ?? 'routine').toUpperCase();
  changed('drafts');
}
