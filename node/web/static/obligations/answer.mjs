// @ts-check
// The answers to an emergency, for its card on the map and in the list of obligations.
import { newKey } from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { forbidden, on, state } from '../model.mjs';
import { addStep, rowOfObject } from '../report/list.mjs';
import { statePanel } from '../report/state.mjs';
import { button, callModules, dialog, errorText, nameText } from '../ui/parts.mjs';
import { answerLines } from './describe.mjs';
import { ofEmergency, post } from './list.mjs';

/** @typedef {import('./list.mjs').Obligation} Obligation */

/** What was typed and not sent, by obligation. @type {Map<string, string>} */
const drafts = new Map();
/** @type {WeakMap<Element, () => void>} */
const painters = new WeakMap();

on('forgotten', () => drafts.clear());
on('obligations', () => document.querySelectorAll('.sos-answers').forEach((el) => painters.get(el)?.()));

export const closeDialogs = () => document.querySelectorAll('dialog').forEach((d) => d.close());

/**
 * Returns a click handler that runs one action at a time, and shows its failure in an element.
 * @param {HTMLElement} error
 * @param {() => unknown} action
 */
export function attempt(error, action) {
  let running = false;
  return async () => {
    if (running) return;
    running = true;
    replace(error);
    try {
      await action();
    } catch (e) {
      replace(error, errorText(e));
    }
    running = false;
  };
}

/** Returns an element that keeps itself current. @param {any} object the emergency on the map */
export function answerPanel(object) {
  const lines = h('div', { class: 'sos-answered', role: 'status' });
  const row = () => rowOfObject(object) ?? ofEmergency(object)?.report;
  const once = newKey();
  const onTake = async () => {
    const [taken, o] = [row(), ofEmergency(object)];
    if (taken) await addStep(taken, 'taken');
    if (o) await post(o, 'answer', { once, body: { answer: 'coming', text: t('open.coming') } }); // for a sender with a TAK client or an earlier release
  };
  const el = h('div', { class: 'sos-answers' }, statePanel(row, { onTake, without: 'cancelled' }), lines);
  const paint = () => {
    const o = ofEmergency(object);
    const texts = answerLines(o);
    if (lines.textContent !== texts.join('')) replace(lines, texts.map((line) => h('p', line)));
    if (o && !object.mine && !lines.nextSibling) el.append(...answerButtons(o));
  };
  painters.set(el, paint);
  paint();
  return el;
}

/** @param {Obligation} o */
function answerButtons(o) {
  const error = h('p', { class: 'error', role: 'alert' });
  return [h('div', { class: 'open-actions' },
    button(t('open.message'), () => write(o), { 'data-focus': 'message' }),
    state.calls && !forbidden('audio') ? button(t('open.call'), attempt(error, () => call(o)), { 'data-focus': 'call' }) : null), error];
}

/** The call counts as an answer only if it has started. @param {Obligation} o */
async function call(o) {
  const calls = await callModules();
  const inCall = Boolean(calls.report());
  closeDialogs();
  calls.show(document.getElementById('call'));
  await calls.start(o.from);
  if (!inCall && calls.report()) await post(o, 'answer', { body: { answer: 'call' } });
}

/** @param {Obligation} o */
function write(o) {
  const title = t('open.message_to', { name: nameText(o.from) });
  const error = h('p', { class: 'error', role: 'alert' });
  let once = newKey();
  const field = h('input', { type: 'text', id: 'answer-text', dir: 'auto', required: true, autocomplete: 'off', value: drafts.get(o.id) ?? '', 'aria-label': title });
  field.addEventListener('input', () => {
    drafts.set(o.id, field.value);
    once = newKey();
  });
  const send = attempt(error, async () => {
    await post(o, 'answer', { once, body: { answer: 'message', text: field.value } });
    drafts.delete(o.id);
    closeDialogs();
    location.hash = `#/chats/u/${encodeURIComponent(o.from.id)}`;
  });
  const form = h('form', { class: 'answer-form' }, field, error, h('button', { type: 'submit', class: 'button primary wide', id: 'answer-send' }, t('open.send')));
  form.addEventListener('submit', (/** @type {Event} */ e) => {
    e.preventDefault();
    send();
  });
  replace(dialog(title).body, form);
  field.focus();
}
