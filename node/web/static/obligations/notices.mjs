// @ts-check
// The notices of the top bar that have no card, as rows of the list "Needs attention".
import { h, reconcile } from '../lib/dom.mjs';
import { noticeItems } from '../ui/notices.mjs';
import { closeDialogs } from './answer.mjs';

/** @typedef {import('../ui/notices.mjs').Item} Item */

/** Returns the list to put above the cards, the list to put below them, and paint(), which returns the number of rows. */
export function noticeLists() {
  const [above, below] = ['open-notices', 'open-alerts'].map((id) => h('ul', { class: 'open-list', id }));
  const paint = () => {
    const all = noticeItems();
    const listed = new Set(all.filter((item) => item.words === undefined).map((item) => item.key));
    const rows = all.filter((item) => !listed.has(item.key) && listed.add(item.key));
    const fill = (/** @type {HTMLElement} */ list, /** @type {Item[]} */ items) => reconcile(list, items, (/** @type {Item} */ item) => item.key, (/** @type {Item} */ item) => `${item.title} ${item.words}`, row);
    fill(above, rows.filter((item) => item.rank !== 'alert'));
    fill(below, rows.filter((item) => item.rank === 'alert'));
    return rows.length;
  };
  return { above, below, paint };
}

/** @param {Item} item */
function row({ title, words, open }) {
  const content = [title && h('bdi', { class: 'strong' }, title), ' ', h('bdi', words)];
  const onclick = () => {
    closeDialogs();
    open?.();
  };
  return h('li', open ? h('button', { type: 'button', class: 'open-notice', 'data-focus': 'open', onclick }, content) : h('p', { class: 'open-notice' }, content));
}
