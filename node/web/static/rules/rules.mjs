// @ts-check
// What policies put on the page: tags, quick answers, limits, web addresses and who is typing.
// Fetched with talk/.
import { addWords } from '../lib/i18n.mjs';
import { forbidden, on } from '../model.mjs';
import { styles } from '../ui/parts.mjs';
import { limits, quickAnswers } from './composer.mjs';
import { linkPreview } from './preview.mjs';
import { banners, paintStanding } from './tags.mjs';
import { typing } from './typing.mjs';

export { paintStanding };

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('rules-styles', new URL('./rules.css', import.meta.url).pathname),
]);

/** Keeps the page's frame true to the policy. Returns what ends that. */
export function watch(/** @type {HTMLElement} */ shell) {
  const paint = () => {
    for (const name of ['map', 'links']) document.body.classList.toggle(`no-${name}`, forbidden(name) !== '');
    banners(shell);
  };
  const everybody = () => document.querySelectorAll('.standing').forEach(paintStanding);
  const seen = () => document.querySelectorAll(':is(.chat-who, .person) .standing').forEach(paintStanding);
  const stops = [on(['policy', 'dialogs'], paint), on('users', everybody), on('conversations', seen)];
  paint();
  everybody();
  return () => stops.forEach((stop) => stop());
}

/** Gives a composer its part. Returns what ends that. */
export function equip(/** @type {import('../ui/composer.mjs').Composer} */ c) {
  const stops = [quickAnswers(c), limits(c), typing(c), linkPreview(c)];
  return () => stops.forEach((stop) => stop());
}
