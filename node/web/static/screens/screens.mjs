// @ts-check
// Entry point of the screens other than the chats. They are loaded right after the first screen
// appears, so that they are available when the node is unreachable.
import { addWords } from '../lib/i18n.mjs';
import { prepareReports } from '../report/words.mjs';
import { prepareRoster } from '../roster/words.mjs';
import { styles } from '../ui/parts.mjs';

export { reportsView as reports } from '../report/table.mjs';
export { filesView as files } from '../ui/files.mjs';
export { help } from '../ui/help.mjs';
export { meshView as mesh } from '../ui/mesh.mjs';
export { rosterView as people } from '../roster/roster.mjs';
export { settingsView as settings } from '../ui/settings.mjs';
export { statusView as status } from '../ui/status.mjs';
export { devicesView as devices, moreView as more } from './more.mjs';

/** Loads this module's translations and style sheet. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('screens-styles', new URL('./screens.css', import.meta.url).pathname),
  styles('roster-styles', new URL('../roster/roster.css', import.meta.url).pathname),
  styles('reports-styles', new URL('../report/table.css', import.meta.url).pathname),
  prepareReports(),
  prepareRoster(),
]);
