// @ts-check
// Gestures on messages: a tap, long press or right click opens the menu, and a swipe replies.
import { held } from '../model.mjs';
import { canReply, reply } from './compose.mjs';
import { messageMenu } from './messagemenu.mjs';

const SLOP = 12; // px that a tap may move
const REPLY_AT = 56;
const MAX_PULL = 80;

/** @param {HTMLElement} list */
export function gestures(list) {
  /** The message of an event, unless that is meant for one of the controls. @type {(e: Event, controls: string) => {row: HTMLElement, m: any} | null} */
  const target = (e, controls) => {
    const el = /** @type {HTMLElement} */ (e.target);
    const row = /** @type {HTMLElement | null} */ (el.closest('.message'));
    const m = held(row?.dataset.id ?? '');
    return row && m && !el.closest(controls) && !list.matches('.selecting') ? { row, m } : null;
  };
  const menu = (/** @type {string} */ controls) => (/** @type {MouseEvent} */ e) => {
    const hit = target(e, controls);
    const selection = getSelection();
    if (!hit || e.target === hit.row || (String(selection) !== '' && selection?.containsNode(hit.row, true))) return;
    e.preventDefault();
    messageMenu(hit.m, e);
  };
  list.addEventListener('click', menu('a, button, input, label'));
  list.addEventListener('contextmenu', menu('a, input'));
  list.addEventListener('pointerdown', (e) => {
    const hit = e.pointerType !== 'mouse' && e.isPrimary && target(e, 'input');
    if (hit && canReply(hit.m)) swipe(hit.row, e, () => reply(hit.m));
  });
}

/**
 * Lets a row follow a finger in the direction of writing. The browser cancels the pointer if it scrolls instead.
 * @param {HTMLElement} row
 * @param {PointerEvent} start
 * @param {() => void} done
 */
function swipe(row, start, done) {
  const sign = document.dir === 'rtl' ? -1 : 1;
  const pulled = (/** @type {PointerEvent} */ e) => sign * (e.clientX - start.clientX);
  const slide = new Animation(new KeyframeEffect(row, { translate: ['0', `${sign * MAX_PULL}px`] }, { duration: MAX_PULL, fill: 'both' }));
  const over = new AbortController();
  /** @type {(type: 'pointermove' | 'pointerup' | 'pointercancel', handle: (e: PointerEvent) => void) => void} on the window: the row may be redrawn meanwhile */
  const follow = (type, handle) => addEventListener(type, (e) => { if (e.pointerId === start.pointerId) handle(e); }, { signal: over.signal });
  const end = () => {
    over.abort();
    slide.cancel();
    row.classList.remove('swiped');
  };
  follow('pointermove', (e) => {
    slide.currentTime = Math.max(0, pulled(e) - SLOP);
    row.classList.toggle('swiped', pulled(e) >= REPLY_AT);
  });
  follow('pointercancel', end);
  follow('pointerup', (e) => {
    end();
    if (pulled(e) >= REPLY_AT) done();
  });
}
