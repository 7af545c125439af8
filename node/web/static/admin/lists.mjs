// @ts-check
// How the node read a spreadsheet's file.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { english, named, notice, points } from './parts.mjs';

/** @typedef {{ columns: { letter: string, heading?: string, use: string }[], notes?: string[] }} Reading */

/** @param {Reading} list */
export const howRead = (list) => h('div', { class: 'stack', id: 'list-reading' },
  points(list.columns.map((c) => [t('admin.list.column', { letter: c.letter }), c.heading ? [' (', named(c.heading), ')'] : null, ': ', t(`admin.list.use.${c.use}`)])),
  (list.notes ?? []).map((text) => notice(english(text))));
