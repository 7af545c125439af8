// @ts-check
// Hooks with which modules that are loaded on demand render parts of other screens.

/** @typedef {import('../model/state.mjs').Message} Message */

/**
 * The hook `file` renders the content of a file's bubble. Its argument `card` is a function that
 * builds the default content. `offer` renders a card below the list of chats. `report` has the
 * translated summary of a report, and the way to it.
 * @type {{file?: (m: Message, card: () => Node) => Node, offer?: () => Element | null,
 *   report?: {headline: (report: any) => string, wayTo: (report: any) => string}}}
 */
export const slots = {};
