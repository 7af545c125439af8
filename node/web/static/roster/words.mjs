// @ts-check
// What a roster entry says of a person, in the roster and in the map's list.
import { h } from '../lib/dom.mjs';
import { addWords, ago, span, t, until } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { aged } from '../ui/parts.mjs';

/** Loads the roster's translations. */
export const prepareRoster = () => addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default);

/** Returns when a person was last heard, or null if that is not tracked. @param {import('./list.mjs').Entry | undefined} entry */
export function heardMark(entry) {
  if (entry?.state === 'heard') return h('span', { class: 'heard' }, aged(entry.last_heard, (time) => t('roster.last', { ago: ago(time) })));
  if (entry?.state !== 'silent') return null;
  return h('span', { class: 'heard mark wait' }, icon('silent'),
    entry.last_heard ? aged(entry.last_heard, (time) => t('roster.quiet', { span: span(-until(time)) })) : t('roster.never'));
}
