// @ts-check
// What people do with messages: replies, reactions, edits, acknowledgements, marks.
// Fetched with the first conversation that is opened.
import { addWords } from '../lib/i18n.mjs';
import { styles } from '../ui/parts.mjs';

export { details } from '../ui/details.mjs';
export { above, below } from './bubble.mjs';
export { actions } from './actions.mjs';
export { compose } from './compose.mjs';
export { markedDialog, marksDialog } from './marks.mjs';

/** Loads the words in the user's language, and the looks. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await (code === 'de' ? import('./lang/de.mjs') : import('./lang/en.mjs'))).default),
  styles('talk-styles', new URL('./talk.css', import.meta.url).pathname),
]);
