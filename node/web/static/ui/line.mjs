// @ts-check
// A message in one line: for lists, quotations and the record of a call.
import * as text from '../lib/text.mjs';
import { shownName } from '../lib/folder.mjs';
import { span, t } from '../lib/i18n.mjs';
import { isOwn } from '../model.mjs';
import { lengthOf, minutes } from '../voice/note.mjs';

/**
 * What of a message, as the node's interface has it, shows in a line.
 * @typedef {object} Message
 * @property {string} type
 * @property {string} state
 * @property {string} [text]
 * @property {{name?: string, media_type?: string}} [file]
 * @property {{note?: string}} [location]
 * @property {{status: string, duration_s?: number}} [call]
 */

/**
 * One line that stands for a message.
 * @param {Message | null | undefined} m
 * @returns {string}
 */
export function preview(m) {
  if (!m) return '';
  if (m.state === 'recalled' && !m.text && !m.file && !m.location) return t('message.recalled_text');
  const seconds = lengthOf(m.file?.name ?? '', m.file?.media_type ?? '');
  if (seconds !== null) return t('voice.note_of', { length: minutes(seconds) });
  if (m.type === 'file') return m.file ? shownName(m.file) : t('files.title');
  if (m.type === 'location') return t('position.title') + (m.location?.note ? `: ${text.snippet(m.location.note, 100)}` : '');
  if (m.type === 'call' && m.call) return callText(m);
  return text.snippet(m.text, 160);
}

const OUTCOMES = ['starting', 'completed', 'missed', 'cancelled', 'declined'];

/**
 * How a call went, in words of whoever reads it.
 * @param {Message} m
 * @returns {string}
 */
export function callText(m) {
  const told = m.call?.status ?? '';
  const status = OUTCOMES.includes(told) ? told : 'completed';
  if (status === 'completed') return t('call.log.completed', { span: span(Number(m.call?.duration_s) || 0) });
  return t(!isOwn(m) && status === 'cancelled' ? 'call.log.missed' : `call.log.${status}`);
}
