// @ts-check
// Positions in a chat: the card of a position message, and links on the grids in a text.
import { h, replace } from '../lib/dom.mjs';
import { ago, clock, now, number, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { formatLatLon, toMGRS } from '../lib/position.mjs';
import * as text from '../lib/text.mjs';
import { forbidden } from '../model.mjs';
import { button, errorText, iconButton, isOwn } from '../ui/parts.mjs';
import { mapKey, wayTo, withMap } from '../ui/readplace.mjs';
import { freshness } from './age.mjs';
import { findGrids } from './grids.mjs';
import { stopShare } from './own.mjs';

/** @param {any} m */
export function positionCard(m) {
  const { lat, lon, accuracy_m: accuracy, note, live, live_until: until, time = m.sent } = m.location;
  const mgrs = typeof lat === 'number' && typeof lon === 'number' ? toMGRS(lat, lon) : '';
  if (!mgrs) return h('p', { class: 'quiet' }, t('position.invalid'));
  const [age, said] = [h('p', { class: 'position-age aged' }), h('p', { class: 'position-copied', role: 'status' })];
  const copy = async () => replace(said, await navigator.clipboard?.writeText(mgrs).then(() => t('position.copied'), () => null) ?? t('position.copy_failed'));
  const stop = isOwn(m) && until ? button(t('position.stop'), () => stopShare(m.in).catch((e) => replace(said, errorText(e))), { iconName: 'stop', 'data-focus': 'stop' }) : null;
  const card = h('div', { class: 'position' },
    h('div', { class: 'position-head' }, icon(live ? 'live' : 'position', 'position-icon'),
      h('div', { class: 'position-text' }, h('span', { class: 'mgrs' }, mgrs), h('span', { class: 'latlon' }, formatLatLon(lat, lon)))),
    age, isOwn(m) ? null : wayTo(lat, lon), note ? h('p', { class: 'note', dir: 'auto' }, text.label(note, 200)) : null,
    h('div', { class: 'position-actions' }, mapKey(m), stop ?? iconButton('copy', t('position.copy'), copy)), said);
  age.retell = () => { // a card goes stale on the screen, without an event
    const is = freshness(m, now());
    const stale = is !== 'live' && is !== 'recent';
    card.classList.toggle('stale', stale);
    if (is === 'ended') stop?.remove();
    replace(age,
      is !== 'recent' && h('span', { class: stale ? 'chip stale-chip' : 'chip is-live' }, stale && icon('expiry'), is === 'live' && until ? t('position.until', { time: clock(until) }) : t(`position.is.${is}`)),
      h('span', t(live || Date.parse(m.sent) - Date.parse(time) > 60000 ? 'position.fixed' : 'position.age', { ago: ago(time) }),
        accuracy > 0 && ` · ${t('position.accuracy', { m: number(Math.round(accuracy)) })}`));
  };
  age.retell();
  return card;
}

/** The text node and offset of a character of el's text. @type {(el: HTMLElement, index: number) => [Node, number]} */
function character(el, index) {
  const walker = document.createTreeWalker(el, NodeFilter.SHOW_TEXT);
  let left = index;
  while (walker.nextNode() && left >= Number(walker.currentNode.nodeValue?.length)) left -= Number(walker.currentNode.nodeValue?.length);
  return [walker.currentNode, left];
}

/** Puts a link around each grid in a rendered text. @param {HTMLElement} el */
export function linkGrids(el) {
  for (const grid of forbidden('map') ? [] : findGrids(el.textContent ?? '')) {
    const [range, [last, offset]] = [new Range(), character(el, grid.index + grid.text.length - 1)];
    const show = (/** @type {Event} */ e) => {
      e.preventDefault();
      withMap((/** @type {any} */ map) => map.showGrid(grid));
    };
    range.setStart(...character(el, grid.index));
    range.setEnd(last, offset + 1);
    range.insertNode(h('a', { class: 'grid-link', href: '#/map', title: t('position.show'), onclick: show }, range.extractContents()));
  }
  return el;
}
