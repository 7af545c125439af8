// @ts-check
// Read is what stood on the screen: most of it, for a moment, in a window that had
// the user's attention and with no sheet over it.
import { takeRow } from '../model.mjs';
import { ask } from './calls.mjs';

const LOOK_MS = 250; // what is in view at two looks in a row has stood there; what flies past has not
const SHARE = 0.6; // of the message, or of the view if that is smaller
const AT_ONCE = 200;
const AGAIN_MS = 3000;

/**
 * How much of a message must be in view for it to stand there, in px.
 * @param {DOMRect} box
 * @param {DOMRect} view
 */
export const enough = (box, view) => SHARE * Math.min(box.height, view.height);

/** @type {(a: DOMRect, b: DOMRect) => number} the area that two boxes have in common */
const shared = (a, b) => Math.max(0, Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top)) * Math.max(0, Math.min(a.right, b.right) - Math.max(a.left, b.left));

const attended = () => document.visibilityState === 'visible' && document.hasFocus() && !document.querySelector('dialog:modal');

/**
 * Tells the node which of the watched messages were seen in scroller.
 * @param {HTMLElement} scroller
 * @param {string} to
 */
export function reading(scroller, to) {
  /** @type {Set<HTMLElement>} */
  let watched = new Set();
  /** @type {Set<HTMLElement>} */
  const near = new Set(); // of those, the ones that touch the view
  /** @type {Set<string>} */
  let glimpsed = new Set();
  /** @type {Set<string>} */
  const seen = new Set();
  /** @type {Set<string>} */
  const untold = new Set();
  let timer = 0;
  let telling = false;
  let left = false;

  const observer = new IntersectionObserver((entries) => {
    for (const e of entries) {
      const el = /** @type {HTMLElement} */ (e.target);
      if (e.isIntersecting && watched.has(el)) near.add(el);
      else near.delete(el);
    }
    timer ||= setTimeout(look, 0);
  }, { root: scroller });

  function look() {
    const view = scroller.getBoundingClientRect();
    const keys = [...scroller.parentElement?.querySelectorAll('.jump') ?? []].map((el) => el.getBoundingClientRect()); // they lie over the messages
    const stands = (/** @type {HTMLElement} */ el) => {
      const r = (el.lastElementChild ?? el).getBoundingClientRect();
      const open = keys.reduce((area, key) => area - shared(r, key), shared(r, view));
      return open > 0 && open >= enough(r, view) * r.width;
    };
    const now = new Set(attended() ? [...near].filter(stands).map((el) => el.dataset.id ?? '') : []);
    for (const id of now) {
      if (!glimpsed.has(id) || seen.has(id)) continue;
      seen.add(id);
      untold.add(id);
    }
    glimpsed = now;
    timer = near.size ? setTimeout(look, LOOK_MS) : 0;
    tell();
  }

  async function tell() {
    if (telling || !untold.size) return;
    telling = true;
    const ids = [...untold].slice(0, AT_ONCE);
    try {
      takeRow((await ask('POST', '/read', { body: { in: to, ids } })).row, { told: true });
      ids.forEach((id) => untold.delete(id));
    } catch {
      await new Promise((resolve) => { setTimeout(resolve, AGAIN_MS); });
      if (left) return; // they stay unread, which misleads nobody
    }
    telling = false;
    tell();
  }

  return {
    /** @param {HTMLElement[]} elements the unread messages in the document */
    watch(elements) {
      const next = new Set(elements);
      for (const el of watched) {
        if (next.has(el)) continue;
        observer.unobserve(el);
        near.delete(el);
      }
      for (const el of next) if (!watched.has(el)) observer.observe(el);
      watched = next;
      const ids = new Set(elements.map((el) => el.dataset.id));
      for (const id of seen) if (!ids.has(id) && !untold.has(id)) seen.delete(id);
    },
    leave() {
      left = true;
      observer.disconnect();
      clearTimeout(timer);
    },
  };
}
