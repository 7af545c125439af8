// @ts-check
// Conferences before one is in them: their rows in a conversation, and the bar
// that rings. What it takes to be in one is fetched at the first press.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { isRoom } from '../lib/conversation.mjs';
import { addWords, t, until } from '../lib/i18n.mjs';
import { changed, conversationIn, isOwn, listen, on, state } from '../model.mjs';
import { announce, button, nameText, screenModules, styles } from '../ui/parts.mjs';

/** @typedef {import('./seat.mjs').Invitation} Invitation */

const RING_MS = 45000;
const FRESH_S = 120; // by the sender's clock, for an invitation to ring
const OPEN_S = 12 * 3600; // for one without an end to be offered

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('conference-styles', new URL('./conference.css', import.meta.url).pathname),
  screenModules(), // they bring the words that calls of two share
]);

/** @type {Map<string, Invitation | null>} by the conference's id; null: it is over */
const known = new Map();
/** @type {Invitation[]} */
let ringing = [];
const bar = h('div', { class: 'call-bar ringing', id: 'conference-ring', role: 'region' });

const inside = () => import('./conference.mjs');
const failed = () => announce(t('error.unreachable'));

/** @param {Invitation} m @param {boolean} [video] */
function join(m, video = false) {
  quiet(m.call.id);
  inside().then((c) => c.join(m, video), failed);
}

/** Offers the ways to call a conversation. @param {string} to */
export function choose(to) {
  const running = [...known.values()].findLast((m) => m?.in === to && -until(m.sent) < OPEN_S);
  return inside().then((c) => c.choose(to, running ?? null), failed);
}

/** @param {Invitation} m */
function note(m) {
  if (m.call.status === 'starting') {
    if (known.get(m.call.id) !== null) known.set(m.call.id, m);
    return;
  }
  quiet(m.call.id);
  if (m.call.status === 'missed' && !isRoom(m.in)) return; // the others may still be in it
  known.set(m.call.id, null);
  for (const key of document.querySelectorAll(`[data-conference="${CSS.escape(m.call.id)}"]`)) key.remove();
}

/** Gives the row of a start its key. @param {HTMLElement} el @param {Invitation} m */
export function row(el, m) {
  note(m);
  if (m.call.status !== 'starting' || !known.get(m.call.id) || -until(m.sent) > OPEN_S || !state.calls) return;
  el.append(button(t(m.call.broadcast && !isOwn(m) ? 'conf.listen' : 'conf.join'), () => join(m), /** @type {any} */ ({ kind: 'primary', 'data-conference': m.call.id })));
}

/** Takes a message about a conference that has just come. @param {Invitation} m */
export function heard(m) {
  note(m);
  if (m.call.status !== 'starting' || !known.get(m.call.id) || isOwn(m) || -until(m.sent) > FRESH_S || !state.calls) return;
  if (/** @type {any} */ (conversationIn(m.in))?.muted) return;
  ringing = [...ringing.filter((r) => r.call.id !== m.call.id), m];
  setTimeout(() => quiet(m.call.id), RING_MS);
  paint();
}

/** @param {string} id */
function quiet(id) {
  if (!ringing.some((m) => m.call.id === id)) return;
  ringing = ringing.filter((m) => m.call.id !== id);
  paint();
}

listen((type, data) => { if (type === 'conference' && data.seated) quiet(data.id); });
on('session', () => {
  if (state.me) return;
  known.clear();
  ringing = [];
  paint();
});

function paint() {
  state.rings = ringing.map((m) => ({ id: m.call.id, with: m.from, outgoing: false, state: 'ringing' }));
  changed('calls');
  const [m] = ringing;
  if (!m) {
    bar.remove();
    return;
  }
  const names = { name: nameText(m.from), room: nameText(conversationIn(m.in)?.with) };
  const words = t(`conf.rings${m.call.broadcast ? '.broadcast' : ''}${isRoom(m.in) ? '.room' : ''}`, names);
  bar.setAttribute('aria-label', t('call.title'));
  replace(bar, h('p', { class: 'call-words' }, icon('call'), h('span', words)), h('div', { class: 'call-actions' },
    button(t(m.call.broadcast ? 'conf.listen' : 'conf.join'), () => join(m), /** @type {any} */ ({ kind: 'primary', iconName: 'call', id: 'conference-accept' })),
    m.call.video && !m.call.broadcast ? button(t('conf.join.video'), () => join(m, true), /** @type {any} */ ({ id: 'conference-accept-video' })) : null,
    button(t('conf.later'), () => quiet(m.call.id), /** @type {any} */ ({ id: 'conference-later' }))));
  document.getElementById('call')?.after(bar);
  announce(words);
}
