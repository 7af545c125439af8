// @ts-check
// Hooks with which modules that are loaded on demand render parts of a message's bubble.

/** @typedef {import('../model/state.mjs').Message} Message */

/**
 * file renders the content of a file's bubble. Its argument card builds the default content.
 * @type {{file?: (m: Message, card: () => Node) => Node}}
 */
export const slots = {};
