// @ts-check
// The keys that steer a file on its way, in the details of its message.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { button, choice, errorText } from '../ui/parts.mjs';
import { ask, pressed } from './calls.mjs';
import { radioChoice } from './radio.mjs';

/** @typedef {{state: string, way: string, hours: string, radio?: import('./radio.mjs').ByRadio}} Transfer */

/** @type {(label: string, press: (e: Event) => unknown, more: object) => HTMLElement} */
const key = button;

const two = (/** @type {number} */ n) => String(n).padStart(2, '0');
const clock = (/** @type {number} */ minutes) => `${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`;
const minutesOf = (/** @type {string} */ hhmm) => Number(hhmm.slice(0, 2)) * 60 + Number(hhmm.slice(3, 5));
// People also type 6:00 and 0600.
const typed = (/** @type {string} */ s) => s.trim().replace(/^(\d\d?)[:.]?(\d\d)$/, '$1:$2').padStart(5, '0');
const east = () => -new Date().getTimezoneOffset();

/**
 * Both ends of the node's hours by this device's clock; empty for the whole day.
 * @param {string} hours
 */
function localHours(hours) {
  if (hours === 'always') return ['', ''];
  const zone = hours[11] === 'Z' ? 0 : minutesOf(hours.slice(12)) * (hours[11] === '-' ? -1 : 1);
  return [hours, hours.slice(6)].map((end) => clock((minutesOf(end) - zone + east() + 2880) % 1440));
}

/**
 * Makes the keys. They outlast a painting of the details, so that what is typed stays.
 * @param {import('./calls.mjs').Message} m
 */
export function steering(m) {
  const el = h('div', { id: 'steer' });
  const error = h('p', { class: 'error', role: 'alert' });
  const failed = (/** @type {unknown} */ why) => replace(error, errorText(why));
  const send = async (/** @type {object | undefined} */ body) => paint(await ask(body ? 'POST' : 'GET', `/files/${encodeURIComponent(m.id)}/transfer`, { body }));
  const does = (/** @type {string} */ word, /** @type {() => Partial<Transfer>} */ body, focus = word) => key(t(`talk.steer.${word}`), pressed(error, () => send(body())), { 'data-focus': focus });

  /** @param {Transfer} now */
  function paint(now) {
    if (now.state === 'arrived') return replace(el);
    const focus = el.contains(document.activeElement) ? /** @type {HTMLElement} */ (document.activeElement).dataset.focus : null;
    const [from, to] = localHours(now.hours).map((value, i) => h('input', { type: 'text', id: `steer-${i}`, value, placeholder: i ? '06:00' : '22:00', maxlength: 5, autocomplete: 'off', 'data-focus': `steer-${i}` }));
    const hours = () => ({ hours: from.value || to.value ? `${typed(from.value)}-${typed(to.value)}${east() < 0 ? '-' : '+'}${clock(Math.abs(east()))}` : 'always' });
    const ways = choice(t('talk.steer.way'), 'steer-way', ['any', 'not-over-radio', 'only-by-stick'].map((value) => ({ value, label: t(`talk.steer.${value.replaceAll('-', '_')}`) })),
      now.way, (/** @type {string} */ way) => send({ way }).catch((why) => { paint(now); failed(why); }));
    for (const input of ways.querySelectorAll('input')) input.dataset.focus = input.value;
    replace(el, h('h3', t('talk.steer.title')), radioChoice(now.radio, send),
      h('div', { class: 'actions' },
        now.state === 'going' ? does('pause', () => ({ state: 'paused' }), 'steer') : does('resume', () => ({ state: 'going' }), 'steer'),
        // The sender's key for that is the one that recalls the message, and asks first.
        m.outgoing || now.state === 'cancelled' ? null : does('cancel', () => ({ state: 'cancelled' }))),
      ways,
      [from, to].map((input, i) => h('div', { class: 'field' }, h('label', { for: input.id }, t(i ? 'talk.steer.to' : 'talk.steer.from')), input)),
      h('div', { class: 'actions' }, does('hours', hours), now.hours === 'always' ? null : does('always', () => ({ hours: 'always' }))),
      error);
    if (focus) el.querySelector(`[data-focus="${focus}"]`)?.focus();
    return el;
  }

  send(undefined).catch((why) => replace(el, failed(why)));
  return el;
}
