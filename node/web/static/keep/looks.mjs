// @ts-check
// Translations, styles and icons of keep/, photo/ and voice/.
import { svg } from '../lib/dom.mjs';
import { addWords } from '../lib/i18n.mjs';
import { styles } from '../ui/parts.mjs';

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('keep-styles', new URL('./keep.css', import.meta.url).pathname),
]);

const PATHS = {
  microphone: 'M12 3a3 3 0 0 0-3 3v5a3 3 0 0 0 6 0V6a3 3 0 0 0-3-3zM5.500 11a6.500 6.500 0 0 0 13 0M12 17.500V21',
  radio: 'M7 8h10v13H7zM9.500 8V2.500M14.500 8V6M10 12h4M10 15h4',
  photo: 'M3 7.500h4L8.500 5h7L17 7.500h4V19H3zM12 16.500a3.500 3.500 0 1 0 0-7 3.500 3.500 0 0 0 0 7z',
  play: 'M8 5l11 7-11 7z',
  pause: 'M7.500 5.500h2v13h-2zM14.500 5.500h2v13h-2z',
  bin: 'M4 7h16M9 7V4h6v3M6.500 7l1 13h9l1-13M10 11v5M14 11v5',
};

/** @param {keyof typeof PATHS} name */
export const glyph = (name) => svg('svg', { class: `icon ${name}-icon`, viewBox: '0 0 24 24', 'aria-hidden': 'true', focusable: 'false' }, svg('path', { d: PATHS[name] }));
