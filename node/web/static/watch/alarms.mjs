// @ts-check
// Decides when to probe the node, what is lost, and when to sound. It has no clock or I/O of its own.

export const TICK_MS = 1000;
export const PROBE_LIMIT_MS = 8000;
const PROBE_MS = 3000;
const SELDOM_MS = 60000;
const LOST_MS = 9000; // with a probe interval and two ticks, under 15 s
const REFUSALS = 2; // one may be of a cookie that a login has just replaced

/** @typedef {keyof typeof REPEAT_MS} Kind */
/** @typedef {{id: string, kind: Kind}} Alarm */

/** The most urgent first. */
const REPEAT_MS = { EMERGENCY: 10000, FLASH: 10000, LOST: 10000, CALL: 3000, IMMEDIATE: 60000, UNCONFIRMED: Infinity, ALL_CLEAR: Infinity, MESSAGE: Infinity };
const rank = (/** @type {Alarm} */ a) => Object.keys(REPEAT_MS).indexOf(a.kind);

/** Whether the node answers, and still accepts the login. */
export class Contact {
  #probed = -Infinity;
  #unansweredSince = Infinity; // not since the last answer: browsers delay the timers of hidden tabs
  #waiting = false;
  #refusals = 0;

  /** Reports whether to send a probe, whose outcome must be passed to settle. @param {number} now */
  due(now, seldom = false) {
    if (this.#waiting || now - this.#probed < (seldom ? SELDOM_MS : PROBE_MS)) return false;
    this.#waiting = true;
    this.#probed = now;
    this.#unansweredSince = Math.min(this.#unansweredSince, now);
    return true;
  }

  /** Returns true if this ends a gap. @param {'answered' | 'refused' | 'failed'} outcome */
  settle(outcome) {
    this.#waiting = false;
    if (outcome === 'failed') return false;
    const gap = this.#unansweredSince < this.#probed;
    this.#unansweredSince = Infinity;
    this.#refusals = outcome === 'refused' ? this.#refusals + 1 : 0;
    return gap;
  }

  /** @param {number} now */
  lost(now) {
    if (now - this.#unansweredSince >= LOST_MS) return 'node';
    return this.#refusals >= REFUSALS ? 'login' : '';
  }
}

/** Sounds each new alarm at once, and repeats the most urgent until it is silenced or over. */
export class Alarms {
  /** @type {Alarm[]} the most urgent first */
  standing = [];
  /** @type {Set<string>} */
  #silenced = new Set();
  #sounded = 0;

  /** Returns the alarm to sound now. @param {Alarm[]} list @param {number} now */
  update(list, now) {
    const known = new Set(this.standing.map((a) => a.id));
    this.standing = list.filter((a) => rank(a) >= 0).sort((a, b) => rank(a) - rank(b));
    this.#silenced = new Set(list.map((a) => a.id).filter((id) => this.#silenced.has(id)));
    const repeating = this.repeating();
    const due = this.standing.find((a) => !known.has(a.id)) ?? (repeating && now - this.#sounded >= REPEAT_MS[repeating.kind] ? repeating : undefined);
    if (due) this.#sounded = now;
    return due;
  }

  repeating() { return this.standing.find((a) => !this.#silenced.has(a.id) && REPEAT_MS[a.kind] < Infinity); }

  silence() { this.standing.forEach((a) => this.#silenced.add(a.id)); }
}
