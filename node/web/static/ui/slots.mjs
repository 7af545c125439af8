// @ts-check
// Places in a message's bubble that modules fill which are fetched on demand.

/** @typedef {import('../model/state.mjs').Message} Message */

/**
 * file makes the content of a file's bubble, and card what stands there without it.
 * @type {{file?: (m: Message, card: () => Node) => Node}}
 */
export const slots = {};
