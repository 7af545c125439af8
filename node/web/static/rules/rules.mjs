// @ts-check
// Entry point of rules/, the features that policies control: security tags, quick answers, limits,
// web addresses and typing indicators. It is loaded with talk/.
import { addWords } from '../lib/i18n.mjs';
import { forbidden, on } from '../model.mjs';
import { addReportButton } from '../report/open.mjs';
import { prepareReports } from '../report/words.mjs';
import { styles } from '../ui/parts.mjs';
import { limits, quickAnswers } from './composer.mjs';
import { gateway } from './gateway.mjs';
import { linkPreview } from './preview.mjs';
import { banners, paintStanding } from './tags.mjs';
import { typing } from './typing.mjs';

export { paintStanding };

export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('rules-styles', new URL('./rules.css', import.meta.url).pathname),
  prepareReports(),
]);

/** Keeps the page's shell in line with the policy. Returns a function that stops it. */
export function watch(/** @type {HTMLElement} */ shell) {
  const paint = () => {
    for (const name of ['map', 'links']) document.body.classList.toggle(`no-${name}`, forbidden(name) !== '');
    banners(shell);
  };
  const paintAllTags = () => document.querySelectorAll('.standing').forEach(paintStanding);
  const paintLastSeen = () => document.querySelectorAll('.chat-who .standing').forEach(paintStanding);
  const stops = [on(['policy', 'dialogs'], paint), on('users', paintAllTags), on('conversations', paintLastSeen)];
  paint();
  paintAllTags();
  return () => stops.forEach((stop) => stop());
}

/** Adds the policy features to a composer. Returns a cleanup function. */
export function equip(/** @type {import('../ui/composer.mjs').Composer} */ composer) {
  const stops = [quickAnswers(composer), limits(composer), typing(composer), linkPreview(composer), addReportButton(composer), gateway(composer)];
  return () => stops.forEach((stop) => stop());
}
