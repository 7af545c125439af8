// @ts-check
// The messages of a conversation, and what people do with them.
// Fetched with the first conversation that is opened.
import { addWords } from '../lib/i18n.mjs';
import { styles } from '../ui/parts.mjs';
import * as rules from '../rules/rules.mjs';

export { rules };
export { details } from '../ui/details.mjs';
export { above, below } from './bubble.mjs';
export { actions } from './actions.mjs';
export { compose } from './compose.mjs';
export { markedDialog } from './marks.mjs';
export { menuDialog } from './menu.mjs';
export { newChatDialog } from './newchat.mjs';
export { hits } from './search.mjs';
export { Timeline } from './timeline.mjs';

/** Loads the words in the user's language, and the looks. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('talk-styles', new URL('./talk.css', import.meta.url).pathname),
  rules.prepare(),
]);
