// @ts-check
// The screens beside the chats. They are fetched right after the first one stands, so that
// they are here when the node is away.
import { addWords } from '../lib/i18n.mjs';
import { styles } from '../ui/parts.mjs';

export { filesView as files } from '../ui/files.mjs';
export { help } from '../ui/help.mjs';
export { meshView as mesh } from '../ui/mesh.mjs';
export { peopleView as people } from '../ui/people.mjs';
export { settingsView as settings } from '../ui/settings.mjs';
export { statusView as status } from '../ui/status.mjs';
export { moreView as more } from './more.mjs';

/** Loads the words in the user's language, and the looks. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('screens-styles', new URL('./screens.css', import.meta.url).pathname),
]);
