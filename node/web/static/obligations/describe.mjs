// @ts-check
// The texts that describe an obligation in the strip, in its card and in a notification.
import { isRoom } from '../lib/conversation.mjs';
import { t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { brief } from '../report/brief.mjs';
import { headline, stateText } from '../report/state.mjs';
import { preview } from '../ui/line.mjs';
import { nameText, precedenceOf } from '../ui/parts.mjs';
import { isEmergency } from './list.mjs';

/** @typedef {import('./list.mjs').Obligation} Obligation */

const MAX_NAMES = 8;

export const ICONS = { emergency: 'warn', report: 'reports', expired: 'expiry', order: 'chats', unconfirmed: 'expiry', ended: 'shield' };

/** Returns the kind whose colours an obligation has. @param {Obligation} o */
export const toneOf = (o) => (o.overdue ? 'overdue' : isEmergency(o) ? 'emergency' : o.kind);

/**
 * Returns one line for each group of people, such as "Not read: Ann, Ben".
 * @template {import('./list.mjs').Person} P
 * @param {P[]} people
 * @param {(person: P) => string} labelOf
 */
function grouped(people, labelOf) {
  return [...new Set(people.map(labelOf))].map((label) => {
    const names = people.filter((p) => labelOf(p) === label).map(nameText);
    const rest = names.length > MAX_NAMES ? ` +${names.length - MAX_NAMES}` : '';
    return t('open.people', { label, names: names.slice(0, MAX_NAMES).join(', ') + rest });
  });
}

/** @param {Obligation} o */
export const missingLines = (o) => grouped(o.missing ?? [], (p) => t(`open.reason.${p.reason}`));

/** Says who has answered an own emergency, or how the user has answered another's. @param {Obligation | undefined} o */
export function answerLines(o) {
  const saidByStep = (/** @type {import('./list.mjs').Answer} */ a) => a.answer === 'coming' && o?.report?.steps?.some((s) => s.by.id === a.id);
  const answers = (o?.answers ?? []).filter((a) => !saidByStep(a));
  if (o?.emergency.mine) return grouped(answers, (a) => t(`open.answered.${a.answer}`));
  return answers.map((a) => (a.pending ? t('open.pending') : t(`open.you.${a.answer}`)));
}

/** Returns the state of an emergency, once somebody has changed it, and then its answers. @param {Obligation | undefined} o */
export const progressLines = (o) => [...o?.report?.steps ? [stateText(o.report)] : [], ...answerLines(o)];

/** A burn-after-reading text is shown only in its chat, where reading starts its timer. @param {any} m */
export const excerpt = (m) => (m.burn_s ? t('open.burns') : m.report ? headline(m.report) : preview(m));

/** `what` has no name or content. @param {Obligation} o */
export function describe(o) {
  const m = o.message;
  const from = nameText(o.from);
  switch (o.kind) {
    case 'emergency': return { what: t('open.emergency'), who: from, line: progressLines(o)[0] ?? text.label(o.emergency.label, 160) };
    case 'report': return { what: t('open.report'), who: from, line: brief(o.report ?? { form: '' }) };
    case 'expired': return { what: t('report.state.expired'), who: from, line: headline(o.report ?? { form: '' }) };
    case 'order': return { what: t('open.order'), who: isRoom(m.in) ? `${from}, ${nameText(m.to)}` : from, line: excerpt(m) };
    case 'unconfirmed': return { what: t(o.overdue ? 'open.overdue' : 'open.unconfirmed', { precedence: precedenceOf(m) }), who: '', line: o.report ? t('open.untaken', { form: text.label(o.report.form, 24) }) : missingLines(o).join(' · ') };
    default: return { what: t('open.ended'), who: '', line: from };
  }
}
