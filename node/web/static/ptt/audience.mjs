// @ts-check
// An Audience tracks who has confirmed hearing all of one live transmission.

/** @typedef {import('./net.mjs').Member} Member */
/** @typedef {Pick<import('./net.mjs').Net, 'user' | 'members' | 'listens'>} Channel */

export class Audience {
  #channel;
  /** @type {Set<string>} */
  #confirmed = new Set();

  /** @param {Channel} channel its members and listeners may change at any time */
  constructor(channel) { this.#channel = channel; }

  /** @param {string[]} users */
  confirm(users) { users.forEach((user) => this.#confirmed.add(user)); }

  /**
   * Returns the members besides the speaker who have not confirmed.
   * @returns {Member[]}
   */
  unconfirmed() { return this.#channel.members.filter((m) => m.user !== this.#channel.user && !this.#confirmed.has(m.user)); }

  /** Reports whether a member cannot confirm, because they are not listening. */
  needsNote() { return this.unconfirmed().some((m) => !this.#channel.listens(m.user)); }

  /** Reports whether a listener's confirmation may still come. */
  mayConfirm() { return this.unconfirmed().some((m) => this.#channel.listens(m.user)); }
}
