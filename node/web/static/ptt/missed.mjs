// @ts-check
// A Missed holds the members of one channel who did not confirm this page's transmissions.
// Their names come seconds after the release, often while somebody speaks again. So they wait
// until the status line is free, and only the time for which they are shown counts.

/** @typedef {import('./net.mjs').Member} Member */

export const RESULT_MS = 6000; // for which the status line shows the result of a press

export class Missed {
  /**
   * Those who missed the last transmission, or an earlier one that is still to be shown.
   * @type {Member[]}
   */
  members = [];
  #leftMs = 0;
  /** @type {number | null} */
  #shownSince = null;

  /** @param {string} user */
  has(user) { return this.members.some((m) => m.user === user); }

  /**
   * Call when the wait for a transmission's confirmations ends.
   * @param {Member[]} unconfirmed @param {number} nowMs
   */
  record(unconfirmed, nowMs) {
    this.hide(nowMs);
    const pending = this.#leftMs > 0 ? this.members : [];
    this.members = [...unconfirmed, ...pending.filter((m) => !unconfirmed.some((u) => u.user === m.user))];
    if (unconfirmed.length > 0) this.#leftMs = RESULT_MS;
  }

  /**
   * Call while the status line is free. Returns for how many more milliseconds it shows the names.
   * @param {number} nowMs
   */
  show(nowMs) {
    this.hide(nowMs);
    this.#shownSince = nowMs;
    return this.#leftMs;
  }

  /**
   * Call while the status line shows something else.
   * @param {number} nowMs
   */
  hide(nowMs) {
    this.#leftMs = Math.max(this.#leftMs - (nowMs - (this.#shownSince ?? nowMs)), 0);
    this.#shownSince = null;
  }
}
