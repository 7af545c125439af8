// @ts-check
// Entry point of obligations/: the strip that keeps the most pressing obligation on every screen.
import { pending } from '../alerts/pending.mjs';
import { h, replace } from '../lib/dom.mjs';
import { addWords } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { on } from '../model.mjs';
import { ageNote, styles } from '../ui/parts.mjs';
import { describe, ICONS } from './describe.mjs';
import { follow, obligations, ofEmergency, shown } from './list.mjs';
import { openSheet } from './sheet.mjs';
import { signalNews } from './signals.mjs';

// What has just signalled comes first for this long, so that the strip explains the tone.
const NEWS_MS = 20000;

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('obligations-styles', new URL('./obligations.css', import.meta.url).pathname),
]);

/** Returns the obligations without the one that the alert bar is showing. */
function besideAlert() {
  const [alert] = pending();
  const id = alert?.thing ? ofEmergency(alert.thing)?.id : alert?.message?.id;
  return shown().filter((o) => o.id !== id);
}

/** Adds the strip to the header's bars. Returns a function that removes it. @param {Element | null} bars */
export function mount(bars) {
  const key = h('button', { type: 'button', id: 'open-show', 'aria-haspopup': 'dialog', onclick: openSheet });
  const strip = h('div', { class: 'open-strip', id: 'open', hidden: true }, key);
  let newsID = '';
  let newsTimer = 0;
  const paint = () => {
    const [first, ...rest] = besideAlert().sort((a, b) => Number(b.id === newsID) - Number(a.id === newsID));
    // A call's screen is a modal dialog that covers the header.
    const call = first && document.querySelector('dialog[open]:is(.call-screen, .conf-stage)');
    if (call && strip.parentElement !== call) call.prepend(strip);
    if (!call && strip.parentElement !== bars) bars?.append(strip);
    strip.hidden = !first;
    if (!first) {
      replace(key);
      return;
    }
    const { what, who, line } = describe(first);
    const more = rest.length + obligations.more;
    strip.dataset.kind = first.overdue ? 'overdue' : first.kind;
    replace(key, icon(ICONS[first.kind]),
      h('span', { class: 'open-words' }, h('span', h('span', { class: 'strong' }, what), ' ', h('bdi', who)), ' ', ageNote(first.message ?? first.emergency), ' ', h('bdi', { class: 'open-line' }, line)), ' ',
      more > 0 ? h('span', { class: 'open-count' }, `+${more}`) : icon('down_small'));
  };
  const putFirst = (id = '') => {
    newsID = id;
    clearTimeout(newsTimer);
    if (id) newsTimer = setTimeout(() => putFirst(), NEWS_MS);
    paint();
  };
  const stops = [follow(), signalNews((o) => putFirst(o.id)), () => clearTimeout(newsTimer),
    on(['obligations', 'alerts', 'dialogs', 'session'], paint), () => strip.remove()];
  paint();
  return () => stops.forEach((stop) => stop());
}
