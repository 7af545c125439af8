// @ts-check
// Decides when a message has been read, and tells the node. A message is read once most of it has
// stayed in view for a moment, while the window had the focus and no modal dialog was open.
import { takeRow } from '../model.mjs';
import { ask } from './calls.mjs';

// A message must be visible at two consecutive checks, so one that scrolls past does not count.
const CHECK_MS = 250;
const MIN_VISIBLE_SHARE = 0.6; // of the message, or of the view if that is smaller
const BATCH_SIZE = 200;
const RETRY_MS = 3000;

/**
 * Returns the height, in pixels, of a message that must be in view for it to count as visible.
 * @param {DOMRect} box
 * @param {DOMRect} view
 */
export const enough = (box, view) => MIN_VISIBLE_SHARE * Math.min(box.height, view.height);

/**
 * Returns the area that two boxes share.
 * @type {(a: DOMRect, b: DOMRect) => number}
 */
const overlapArea = (a, b) => Math.max(0, Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top)) * Math.max(0, Math.min(a.right, b.right) - Math.max(a.left, b.left));

const userIsLooking = () => document.visibilityState === 'visible' && document.hasFocus() && !document.querySelector('dialog:modal');

/**
 * Reports to the node which of the watched messages the user has read in the element `scroller`.
 * @param {HTMLElement} scroller
 * @param {string} to
 */
export function reading(scroller, to) {
  /** @type {Set<HTMLElement>} */
  let watched = new Set();
  /** @type {Set<HTMLElement>} */
  const intersecting = new Set(); // the watched elements that are at least partly in view
  /** @type {Set<string>} */
  let visibleBefore = new Set();
  /** @type {Set<string>} */
  const seen = new Set();
  /** @type {Set<string>} */
  const unreported = new Set();
  let timer = 0;
  let reporting = false;
  let stopped = false;

  const observer = new IntersectionObserver((entries) => {
    for (const e of entries) {
      const el = /** @type {HTMLElement} */ (e.target);
      if (e.isIntersecting && watched.has(el)) intersecting.add(el);
      else intersecting.delete(el);
    }
    timer ||= setTimeout(check, 0);
  }, { root: scroller });

  function check() {
    const view = scroller.getBoundingClientRect();
    // these buttons cover messages
    const overlays = [...scroller.parentElement?.querySelectorAll('.jump') ?? []].map((el) => el.getBoundingClientRect());
    const isVisible = (/** @type {HTMLElement} */ el) => {
      const r = (el.lastElementChild ?? el).getBoundingClientRect();
      const visibleArea = overlays.reduce((area, overlay) => area - overlapArea(r, overlay), overlapArea(r, view));
      return visibleArea > 0 && visibleArea >= enough(r, view) * r.width;
    };
    const visibleNow = new Set(userIsLooking() ? [...intersecting].filter(isVisible).map((el) => el.dataset.id ?? '') : []);
    for (const id of visibleNow) {
      if (!visibleBefore.has(id) || seen.has(id)) continue;
      seen.add(id);
      unreported.add(id);
    }
    visibleBefore = visibleNow;
    timer = intersecting.size ? setTimeout(check, CHECK_MS) : 0;
    report();
  }

  async function report() {
    if (reporting || !unreported.size) return;
    reporting = true;
    const ids = [...unreported].slice(0, BATCH_SIZE);
    try {
      takeRow((await ask('POST', '/read', { body: { in: to, ids } })).row, { told: true });
      ids.forEach((id) => unreported.delete(id));
    } catch {
      await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
      if (stopped) return; // the messages stay unread, which is the safe error
    }
    reporting = false;
    report();
  }

  return {
    /** @param {HTMLElement[]} elements the unread messages in the document */
    watch(elements) {
      const next = new Set(elements);
      for (const el of watched) {
        if (next.has(el)) continue;
        observer.unobserve(el);
        intersecting.delete(el);
      }
      for (const el of next) if (!watched.has(el)) observer.observe(el);
      watched = next;
      const ids = new Set(elements.map((el) => el.dataset.id));
      for (const id of seen) if (!ids.has(id) && !unreported.has(id)) seen.delete(id);
    },
    leave() {
      stopped = true;
      observer.disconnect();
      clearTimeout(timer);
    },
  };
}
