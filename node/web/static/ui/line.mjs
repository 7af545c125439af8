// @ts-check
// One-line summaries of messages, for lists, quotes and call records.
import * as text from '../lib/text.mjs';
import { shownName } from '../lib/folder.mjs';
import { has, span, t } from '../lib/i18n.mjs';
import { unmarked } from '../lib/markup.mjs';
import { isOwn } from '../model.mjs';
import { lengthOf, minutes } from '../voice/note.mjs';
import { slots } from './slots.mjs';

const MAX_SOURCE = 1000; // characters of a text from which its summary is made

/**
 * The fields of an API message that a summary uses.
 * @typedef {object} Message
 * @property {string} type
 * @property {string} state
 * @property {string} [text]
 * @property {{name?: string, media_type?: string}} [file]
 * @property {{step: string, form: string, from: string}} [step]
 * @property {{form: string, summary?: string}} [report]
 * @property {{note?: string}} [location]
 * @property {{status: string, duration_s?: number}} [call]
 */

/**
 * Returns a one-line summary of a message.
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
  if (m.report) return text.snippet(slots.report?.headline(m.report) ?? [m.report.form, m.report.summary].filter(Boolean).join(', '), 160);
  if (m.step) return has('report.title') ? stepText(m.step) : text.snippet(m.text?.split('\n')[0], 160);
  return text.snippet(unmarked(m.text?.slice(0, MAX_SOURCE) ?? ''), 160);
}

/** Returns what the step of a report says, once report/ has loaded its words. @param {NonNullable<Message['step']>} step */
export const stepText = (step) => t(`report.said.${step.step}`, { form: text.label(step.form, 24), name: text.label(step.from, 60) });

const OUTCOMES = ['starting', 'completed', 'missed', 'cancelled', 'declined'];

/**
 * Describes a call's outcome from the reader's side.
 * @param {Message} m
 * @returns {string}
 */
export function callText(m) {
  const reported = m.call?.status ?? '';
  const status = OUTCOMES.includes(reported) ? reported : 'completed';
  if (status === 'completed') return t('call.log.completed', { span: span(Number(m.call?.duration_s) || 0) });
  return t(!isOwn(m) && status === 'cancelled' ? 'call.log.missed' : `call.log.${status}`);
}
