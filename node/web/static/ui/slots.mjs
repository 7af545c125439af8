// @ts-check
// Hooks with which modules that are loaded on demand render parts of other screens.

/** @typedef {import('../model/state.mjs').Message} Message */

/**
 * The hook `file` renders the content of a file's bubble. Its argument `card` is a function that
 * builds the default content. `offer` renders a card below the list of chats.
 * @type {{file?: (m: Message, card: () => Node) => Node, offer?: () => Element | null}}
 */
export const slots = {};
