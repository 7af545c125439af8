// @ts-check
// Entry point of obligations/: the strip that keeps the most pressing obligation on every screen.
import { h, replace } from '../lib/dom.mjs';
import { addWords } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { on } from '../model.mjs';
import { prepareReports } from '../report/words.mjs';
import { addToBar, noticeBar, post, removeFromBar } from '../ui/notices.mjs';
import { ageNote, styles } from '../ui/parts.mjs';
import { describe, ICONS, toneOf } from './describe.mjs';
import { follow, isEmergency, obligations, shown } from './list.mjs';
import { openSheet } from './sheet.mjs';
import { signalNews } from './signals.mjs';

// What has just signalled comes first for this long, so that the strip explains the tone.
const NEWS_MS = 20000;

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('obligations-styles', new URL('./obligations.css', import.meta.url).pathname),
  prepareReports(),
]);

/** @typedef {import('./list.mjs').Obligation} Obligation */

/** Identifies an obligation as its alert does. @param {Obligation} o */
const keyOf = (o) => (o.emergency ? `${o.from.id}/${o.emergency.id}` : o.id);

/** Adds the strip to the top bar. Returns a function that removes it. */
export function mount() {
  const key = h('button', { type: 'button', id: 'open-show', 'aria-haspopup': 'dialog', onclick: openSheet });
  const strip = h('div', { class: 'open-strip', id: 'open', hidden: true }, key);
  let newsID = '';
  let newsTimer = 0;
  const paint = () => {
    const all = shown().sort((a, b) => Number(b.id === newsID) - Number(a.id === newsID));
    const [first] = all;
    // A call's screen is a modal dialog that covers the header.
    const call = first && document.querySelector('dialog[open]:is(.call-screen, .conf-stage)');
    if (call && strip.parentElement !== call) call.prepend(strip);
    if (!call && strip.parentElement !== noticeBar) addToBar(strip);
    strip.hidden = !first;
    const rank = all.some(isEmergency) ? 'emergency' : first?.id === newsID ? 'news' : 'obligation';
    post(strip, first ? rank : '', all.map((o) => ({ key: keyOf(o), urgent: isEmergency(o) })), obligations.more);
    if (!first) {
      replace(key);
      return;
    }
    const { what, who, line } = describe(first);
    strip.dataset.kind = toneOf(first);
    replace(key, icon(ICONS[first.kind]),
      h('span', { class: 'open-words' }, h('span', h('span', { class: 'strong' }, what), ' ', h('bdi', who)), ' ', ageNote(first.message ?? first.emergency), ' ', h('bdi', { class: 'open-line' }, line)));
  };
  const putFirst = (id = '') => {
    newsID = id;
    clearTimeout(newsTimer);
    if (id) newsTimer = setTimeout(() => putFirst(), NEWS_MS);
    paint();
  };
  const stops = [follow(), signalNews((o) => putFirst(o.id)), () => clearTimeout(newsTimer),
    on(['obligations', 'dialogs', 'session', 'own'], paint), () => removeFromBar(strip)];
  paint();
  return () => stops.forEach((stop) => stop());
}
