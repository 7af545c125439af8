// @ts-check
// Asks the sender of a file whether it may go by packet radio.
import { h, replace } from '../lib/dom.mjs';
import { span, t } from '../lib/i18n.mjs';
import { on, state } from '../model.mjs';
import { button } from '../ui/parts.mjs';
import { ask, pressed } from './calls.mjs';

/** @typedef {{in_s: number, confirmed: boolean}} ByRadio */

const UNDER_WAY = ['queued', 'carried', 'at-core', 'at-node'];
const RECHECK_MS = 30_000;

/**
 * The time that a file needs by radio, and the button that confirms or withdraws it.
 * @param {ByRadio | undefined} radio
 * @param {(body: {radio: boolean}) => Promise<unknown>} send
 */
export function radioChoice(radio, send) {
  if (!radio) return null;
  const error = h('p', { class: 'error', role: 'alert' });
  const time = { span: span(radio.in_s) };
  const waiting = /** @type {{state?: string}} */ (state.banner ?? {}).state === 'core' ? t('talk.radio.core', time) : t('talk.radio.ask', time);
  const [words, label] = radio.confirmed ? [t('talk.radio.going', time), t('talk.radio.stop')] : [waiting, t('talk.radio.send')];
  return h('div', { class: 'ask by-radio' }, h('p', words),
    button(label, pressed(error, () => send({ radio: !radio.confirmed })), /** @type {object} */ ({ 'data-focus': 'radio' })), error);
}

/** @type {Map<string, {el: HTMLElement, asked: number, check: () => void}>} by message; they outlast a repaint of the bubble */
const questions = new Map();

on('forgotten', () => questions.clear());
on('status', () => {
  for (const [id, q] of questions) {
    if (q.el.isConnected) q.check();
    else questions.delete(id);
  }
});

/** @param {string} id */
function question(id) {
  const el = h('div', { hidden: true });
  const send = async (/** @type {object | undefined} */ body) => {
    q.asked = Date.now();
    const { radio } = await ask(body ? 'POST' : 'GET', `/files/${encodeURIComponent(id)}/transfer`, { body });
    replace(el, radioChoice(radio, send));
    el.hidden = !radio;
  };
  const check = () => {
    const radios = /** @type {{radios?: unknown[]}} */ (state.status ?? {}).radios;
    if (radios && Date.now() - q.asked > RECHECK_MS) send(undefined).catch(() => { q.asked = 0; });
  };
  const q = { el, asked: 0, check };
  questions.set(id, q);
  return q;
}

/**
 * The choice in the bubble of an own file, on a node that has a packet radio.
 * @param {import('./calls.mjs').Message} m
 */
export function radioQuestion(m) {
  if (!m.file || !m.outgoing || !UNDER_WAY.includes(m.state)) return null;
  const q = questions.get(m.id) ?? question(m.id);
  q.check();
  return q.el;
}
