// @ts-check
// The screen "This node": one row for each topic, with its state. A row opens a dialog.
import { h, replace } from '../lib/dom.mjs';
import { addWords, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { soon } from '../model.mjs';
import { headBelowMore } from '../screens/more.mjs';
import { dialog, screenModules, styles } from '../ui/parts.mjs';
import { clock } from './clock.mjs';
import { backup, log, usb } from './data.mjs';
import { gps, radios } from './equipment.mjs';
import { hotspot } from './hotspot.mjs';
import { explain, notice, quiet, request } from './parts.mjs';
import { silence } from './silence.mjs';
import { storage } from './storage.mjs';
import { wifi } from './wifi.mjs';

/** @typedef {import('./parts.mjs').ThisNode} ThisNode */
/** @typedef {import('./parts.mjs').Topic} Topic */

const POLL_MS = 5000;

/** Loads the texts in the user's language, and the styles. */
export const prepare = () => Promise.all([
  screenModules(),
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('panel-styles', new URL('./panel.css', import.meta.url).pathname),
]);

/** @returns {Promise<ThisNode>} */
async function load() {
  const node = await request('GET', '');
  return { ...node, offset: Math.abs(Date.parse(node.clock.now) - Date.now()) / 1000 };
}

/** Opens a topic's dialog with the node's present state. @type {(topic: Topic, onchange: () => void) => void} */
function open(topic, onchange) {
  const { body, close } = dialog(t(`panel.title.${topic.id}`), { cls: 'panel', onclose: onchange });
  const show = (/** @type {unknown[]} */ ...parts) => {
    const view = h('div', { class: 'panel-stack', tabindex: '-1' }, parts);
    replace(body, view);
    view.focus({ preventScroll: true }); // never a button, which a second Enter would press
    onchange(); // the rows stay visible behind the dialog
  };
  replace(body, quiet(t('chats.loading')));
  load().then((node) => topic.open({ show, close }, node)).catch((cause) => show(notice(explain(cause))));
}

/** A row is updated in place, so that no repaint swallows a tap. @param {Topic} topic @param {() => void} onchange */
function row(topic, onchange) {
  const summary = h('span', { class: 'row-text' });
  const link = h('button', { type: 'button', class: 'row', id: `panel-${topic.id}`, 'aria-haspopup': 'dialog', onclick: () => open(topic, onchange) },
    h('span', { class: 'file-icon-box' }, icon(topic.icon)),
    h('span', { class: 'row-main' }, h('span', { class: 'row-name' }, t(`panel.title.${topic.id}`)), h('span', { class: 'row-bottom' }, summary)), icon('back', 'onward'));
  const paint = (/** @type {ThisNode} */ node) => {
    summary.textContent = topic.summary(node);
    link.classList.toggle('attention', topic.attention?.(node) ?? false);
  };
  return { el: h('li', link), paint };
}

export function panelView() {
  const problem = h('p', { class: 'error', role: 'alert' });
  const list = h('ul', { class: 'cards', hidden: true });
  let latest = 0;
  const refresh = async () => {
    latest++;
    const mine = latest;
    try {
      const node = await load();
      if (mine !== latest) return;
      rows.forEach((r) => r.paint(node));
      replace(problem);
      list.hidden = false;
    } catch (cause) {
      replace(problem, explain(cause));
      list.hidden = true; // its states would be stale
    }
  };
  const rows = [silence, clock, radios, gps, hotspot, wifi, storage, usb, backup, log].map((topic) => row(topic, () => {
    refresh();
    soon('status');
  }));
  replace(list, rows.map((r) => r.el));
  refresh();
  const timer = setInterval(refresh, POLL_MS);
  return { el: h('section', { class: 'page more panel' }, headBelowMore(t('nav.node')), problem, list), leave: () => clearInterval(timer) };
}
