// @ts-check
// API calls and types that the modules of talk/ share.
import { replace } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { conversationIn, take, takeRow } from '../model.mjs';
import { errorText } from '../ui/parts.mjs';

/** @typedef {import('../model/state.mjs').Person} Person */
/** @typedef {{id?: string, from?: Person, type?: string, text?: string, expires?: string, gone?: boolean}} Quote */
/** @typedef {Person & {time?: string, outdated?: boolean}} Ack */
/** @typedef {{muted?: boolean, pinned?: boolean, blocked?: boolean, declined?: boolean, unread?: boolean}} Marks */
/**
 * @typedef {object} Message
 * @property {string} id
 * @property {string} in
 * @property {string} conversation
 * @property {string} type
 * @property {string} state
 * @property {Person} from
 * @property {boolean} outgoing
 * @property {string} sent
 * @property {number} [burn_s]
 * @property {string} [text]
 * @property {{name?: string, complete?: boolean}} [file]
 * @property {{live?: boolean, note?: string}} [location]
 * @property {Quote} [reply_to]
 * @property {Person[]} [mentions]
 * @property {string} [edited]
 * @property {boolean} [edit_pending]
 * @property {{reaction: string, by: Person[]}[]} [reactions]
 * @property {Ack[]} [acks]
 * @property {boolean} [again]
 * @property {boolean} [starred]
 */

/**
 * The API's call function, with types.
 * @type {(method: string, path: string, options?: {body?: object, once?: string}) => Promise<any>}
 */
export const ask = call;

/**
 * Posts an action on a message, and applies the updated message.
 * @param {Message} m
 * @param {string} verb
 * @param {object} [body]
 */
export const change = async (m, verb, body) => take(await ask('POST', `/messages/${encodeURIComponent(m.id)}/${verb}`, { body }));

/**
 * Sets a conversation's marks, such as muted or pinned.
 * @param {string} to
 * @param {Marks} marks
 */
export async function mark(to, marks) {
  await ask('POST', '/marks', { body: { in: to, ...marks } });
  takeRow(undefined, { told: true });
}

/**
 * Marks a conversation as read, up to the last message that the page knows.
 * @param {string} to
 */
export const readAll = async (to) => takeRow((await ask('POST', '/read', { body: { in: to, up_to: conversationIn(to)?.last?.id } })).row, { told: true });

/** Returns this device's time zone in the API's form: minutes east of UTC. */
export const zone = () => String(-new Date().getTimezoneOffset());

/**
 * Returns a click handler that calls work(). Clicks are ignored while that runs, and a failure is
 * shown in the element `error`.
 * @param {HTMLElement} error
 * @param {() => Promise<unknown>} work
 */
export const pressed = (error, work) => async (/** @type {Event} */ e) => {
  const target = /** @type {HTMLButtonElement} */ (e.currentTarget);
  if (target.ariaBusy) return;
  target.ariaBusy = 'true';
  replace(error);
  await work().catch((cause) => replace(error, errorText(cause)));
  target.ariaBusy = null;
};
