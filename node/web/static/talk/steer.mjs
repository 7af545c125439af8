// @ts-check
// The transfer schedule controls in a file message's details: pause, resume, cancel, and the
// allowed links and hours.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { button, choice, errorText } from '../ui/parts.mjs';
import { ask, pressed } from './calls.mjs';
import { radioChoice } from './radio.mjs';

/** @typedef {{state: string, way: string, hours: string, radio?: import('./radio.mjs').ByRadio}} Transfer */

/** @type {(label: string, press: (e: Event) => unknown, more: object) => HTMLElement} */
const typedButton = button;

const twoDigits = (/** @type {number} */ n) => String(n).padStart(2, '0');
const clock = (/** @type {number} */ minutes) => `${twoDigits(Math.floor(minutes / 60))}:${twoDigits(minutes % 60)}`;
const minutesOf = (/** @type {string} */ hhmm) => Number(hhmm.slice(0, 2)) * 60 + Number(hhmm.slice(3, 5));
// People also type 6:00 and 0600.
const normaliseTime = (/** @type {string} */ s) => s.trim().replace(/^(\d\d?)[:.]?(\d\d)$/, '$1:$2').padStart(5, '0');
const utcOffsetMinutes = () => -new Date().getTimezoneOffset();

/**
 * Converts the node's transfer hours to a start and an end in local time. Both are empty if all
 * hours are allowed.
 * @param {string} hours
 */
function localHours(hours) {
  if (hours === 'always') return ['', ''];
  const zone = hours[11] === 'Z' ? 0 : minutesOf(hours.slice(12)) * (hours[11] === '-' ? -1 : 1);
  return [hours, hours.slice(6)].map((end) => clock((minutesOf(end) - zone + utcOffsetMinutes() + 2880) % 1440));
}

/**
 * Builds the controls. The caller keeps them across repaints of the details, so that typed input
 * survives.
 * @param {import('./calls.mjs').Message} m
 */
export function steering(m) {
  const el = h('div', { id: 'steer' });
  const error = h('p', { class: 'error', role: 'alert' });
  const failed = (/** @type {unknown} */ cause) => replace(error, errorText(cause));
  const send = async (/** @type {object | undefined} */ body) => paint(await ask(body ? 'POST' : 'GET', `/files/${encodeURIComponent(m.id)}/transfer`, { body }));
  const actionButton = (/** @type {string} */ action, /** @type {() => Partial<Transfer>} */ body, focus = action) => typedButton(t(`talk.steer.${action}`), pressed(error, () => send(body())), { 'data-focus': focus });

  /** @param {Transfer} transfer */
  function paint(transfer) {
    if (transfer.state === 'arrived') return replace(el);
    const focus = el.contains(document.activeElement) ? /** @type {HTMLElement} */ (document.activeElement).dataset.focus : null;
    const [from, to] = localHours(transfer.hours).map((value, i) => h('input', { type: 'text', id: `steer-${i}`, value, placeholder: i ? '06:00' : '22:00', maxlength: 5, autocomplete: 'off', 'data-focus': `steer-${i}` }));
    const hours = () => ({ hours: from.value || to.value ? `${normaliseTime(from.value)}-${normaliseTime(to.value)}${utcOffsetMinutes() < 0 ? '-' : '+'}${clock(Math.abs(utcOffsetMinutes()))}` : 'always' });
    const linkChoice = choice(t('talk.steer.way'), 'steer-way', ['any', 'not-over-radio', 'only-by-stick'].map((value) => ({ value, label: t(`talk.steer.${value.replaceAll('-', '_')}`) })),
      transfer.way, (/** @type {string} */ way) => send({ way }).catch((cause) => { paint(transfer); failed(cause); }));
    for (const input of linkChoice.querySelectorAll('input')) input.dataset.focus = input.value;
    replace(el, h('h3', t('talk.steer.title')), radioChoice(transfer.radio, send),
      h('div', { class: 'actions' },
        transfer.state === 'going' ? actionButton('pause', () => ({ state: 'paused' }), 'steer') : actionButton('resume', () => ({ state: 'going' }), 'steer'),
        // A sender cancels by recalling the message, which asks for confirmation.
        m.outgoing || transfer.state === 'cancelled' ? null : actionButton('cancel', () => ({ state: 'cancelled' }))),
      linkChoice,
      [from, to].map((input, i) => h('div', { class: 'field' }, h('label', { for: input.id }, t(i ? 'talk.steer.to' : 'talk.steer.from')), input)),
      h('div', { class: 'actions' }, actionButton('hours', hours), transfer.hours === 'always' ? null : actionButton('always', () => ({ hours: 'always' }))),
      error);
    if (focus) el.querySelector(`[data-focus="${focus}"]`)?.focus();
    return el;
  }

  send(undefined).catch((cause) => replace(el, failed(cause)));
  return el;
}
