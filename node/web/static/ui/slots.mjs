// @ts-check
// Hooks with which modules that are loaded on demand render parts of a message's bubble.

/** @typedef {import('../model/state.mjs').Message} Message */

/**
 * The hook `file` renders the content of a file's bubble. Its argument `card` is a function that
 * builds the default content.
 * @type {{file?: (m: Message, card: () => Node) => Node}}
 */
export const slots = {};
