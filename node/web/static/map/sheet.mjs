// @ts-check
// On a phone the list is a sheet below the map. Closed, it lies beyond the lower edge, so
// whatever scrolls towards it opens it: a swipe, the wheel, Tab, or the browser's search.
import { h, replace } from '../lib/dom.mjs';
import { number, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { look } from './things.mjs';

const SWIPE = 24; // pixels

export class Sheet {
  #count = h('span', { class: 'map-count' });
  #page;
  handle = h('button', { type: 'button', class: 'map-handle', id: 'map-sheet', onclick: () => this.open(!look.listed) }, icon('down_small'), h('span', t('map.list')), this.#count);

  /** @param {HTMLElement} page @param {HTMLElement} bar */
  constructor(page, bar) {
    this.#page = page;
    let from = 0;
    page.addEventListener('scroll', () => { if (page.scrollTop > 0) this.open(true); });
    bar.addEventListener('touchstart', (e) => { from = e.touches[0].clientY; }, { passive: true });
    bar.addEventListener('touchmove', (e) => { if (Math.abs(e.touches[0].clientY - from) > SWIPE) this.open(e.touches[0].clientY < from); }, { passive: true });
    this.open(look.listed);
  }

  /** @param {boolean} listed */
  open(listed) {
    look.listed = this.#page.classList.toggle('listed', listed);
    this.handle.setAttribute('aria-expanded', String(listed));
    if (!listed) this.#page.scrollTop = 0;
  }

  /** @param {number} count @param {boolean} urgent */
  summarise(count, urgent) {
    replace(this.#count, urgent ? icon('warn') : count > 0 && number(count));
  }
}
