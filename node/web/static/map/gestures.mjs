// @ts-check
// Fingers, mouse and wheel on the map: drag, pinch, tap, and drag of a handle.

/**
 * @typedef {object} Hands What gestures do. Points are pixels of the map.
 * @property {(from: number[], to: number[], by: number) => void} carry the ground under from goes to to, and the scale is multiplied by by
 * @property {(at: number[], mark: string) => void} tap
 * @property {(handle: string, at: number[]) => void} pull
 */

const SLIP = 8; // pixels that a gloved tap may move

/** @type {(el: HTMLElement, hands: Hands) => void} */
export function gestures(el, hands) {
  /** @type {Map<number, number[]>} */
  const down = new Map();
  let press = { moved: false, mark: '', handle: '' };
  const at = (/** @type {MouseEvent} */ e) => {
    const r = el.getBoundingClientRect();
    return [e.clientX - r.left, e.clientY - r.top];
  };
  const grip = () => {
    const [a, b = a] = [...down.values()];
    return { middle: [(a[0] + b[0]) / 2, (a[1] + b[1]) / 2], spread: Math.max(1, Math.hypot(a[0] - b[0], a[1] - b[1])) };
  };
  el.addEventListener('pointerdown', (e) => {
    if (e.button !== 0) return;
    const named = (/** @type {string} */ name) => /** @type {Element} */ (e.target).closest(`[${name}]`)?.getAttribute(name) ?? '';
    if (e.isPrimary) down.clear();
    down.set(e.pointerId, at(e));
    press = down.size > 1 ? { moved: true, mark: '', handle: '' } : { moved: false, mark: named('data-mark'), handle: named('data-handle') };
    el.setPointerCapture(e.pointerId); // what is under the finger is drawn anew
  });
  el.addEventListener('pointermove', (e) => {
    const [last, now] = [down.get(e.pointerId), at(e)];
    if (!last || (!press.moved && Math.hypot(now[0] - last[0], now[1] - last[1]) < SLIP)) return;
    press.moved = true;
    const before = grip();
    down.set(e.pointerId, now);
    if (press.handle) hands.pull(press.handle, now);
    else hands.carry(before.middle, grip().middle, before.spread / grip().spread);
  });
  el.addEventListener('pointerup', (e) => { if (down.delete(e.pointerId) && !press.moved && !press.handle) hands.tap(at(e), press.mark); });
  el.addEventListener('pointercancel', (e) => down.delete(e.pointerId));
  el.addEventListener('wheel', (e) => {
    e.preventDefault();
    hands.carry(at(e), at(e), 2 ** Math.max(-0.5, Math.min(0.5, (e.deltaMode ? e.deltaY * 30 : e.deltaY) / 300)));
  }, { passive: false });
}
