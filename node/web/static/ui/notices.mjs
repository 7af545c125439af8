// @ts-check
// The top bar. It shows the most pressing notice, and counts the others. Each source owns its
// element, puts it into the bar, and calls post() when it has news.
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { changed } from '../model.mjs';
import { announce, badgeText, placeModules } from './parts.mjs';

/** The most pressing first. What sounds comes before the rest, so that its cause is seen. */
const RANKS = /** @type {const} */ (['alert', 'sounding', 'down', 'emergency', 'news', 'silence', 'lost', 'outdated', 'obligation', 'failures', 'alone', 'watch', 'mute', 'network']);

/**
 * @typedef {typeof RANKS[number]} Rank
 * @typedef {object} Item one thing that needs attention
 * @property {string} key the same for all sources that report the same thing
 * @property {string} [title]
 * @property {string} [words] absent if the item has a card in the list
 * @property {() => void} [open]
 * @property {boolean} [urgent] it turns the count red while it is not shown
 * @typedef {{rank: Rank, items: Item[], unlisted: number}} Notice
 */

/** @type {Map<Element, Notice>} */
const posted = new Map();
const count = h('button', { type: 'button', class: 'notice-count', id: 'notice-count', 'aria-haspopup': 'dialog', hidden: true, onclick: openList });
export const noticeBar = h('div', { class: 'notices' }, count);

const ranked = () => [...posted].sort(([, a], [, b]) => RANKS.indexOf(a.rank) - RANKS.indexOf(b.rank));

/** Returns the items of all notices, the most pressing first. */
export const noticeItems = () => ranked().flatMap(([, { rank, items }]) => items.map((item) => ({ ...item, rank })));

/**
 * Sets the notice of an element. The rank '' withdraws it.
 * @param {Element} el
 * @param {Rank | ''} rank
 * @param {Item[]} [items] the element shows the first; good news has none
 * @param {number} [unlisted] how many more there are
 */
export function post(el, rank, items = [], unlisted = 0) {
  if (rank) posted.set(el, { rank, items, unlisted });
  else posted.delete(el);
  paint();
  changed('notices');
}

/** Adds elements to the bar. @param {Element[]} elements */
export const addToBar = (...elements) => count.before(...elements);

/** Withdraws an element's notice, and takes it out of the page. @param {Element} el */
export function removeFromBar(el) {
  el.remove();
  post(el, '');
}

function paint() {
  const [shown, notice] = ranked().find(([el]) => el.parentElement === noticeBar) ?? [];
  for (const el of noticeBar.children) el.classList.toggle('shown', el === shown);
  const unshown = noticeItems().filter((item) => item.key !== notice?.items[0]?.key);
  const keys = new Set(unshown.map((item) => item.key));
  const others = [...posted.values()].reduce((sum, { unlisted }) => sum + unlisted, keys.size);
  noticeBar.dataset.rank = notice?.rank ?? '';
  count.hidden = others === 0;
  count.classList.toggle('urgent', unshown.some((item) => item.urgent));
  count.setAttribute('aria-label', t('notices.more', { count: others }));
  const words = `+${badgeText(others)}`;
  if (count.textContent !== words) replace(count, h('span', words));
}

function openList() {
  placeModules().then((/** @type {{openSheet: () => void}} */ place) => place.openSheet(), () => announce(t('error.unreachable')));
}
