// @ts-check
// The dialog that lists all obligations, each with the actions that settle it.
import { call } from '../lib/api.mjs';
import { messageLink } from '../lib/conversation.mjs';
import { h, reconcile, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { rich } from '../lib/rich.mjs';
import * as text from '../lib/text.mjs';
import { changed, forbidden, on } from '../model.mjs';
import { openReport } from '../report/detail.mjs';
import { rowOfMessage } from '../report/list.mjs';
import { headline, statePanel } from '../report/state.mjs';
import { aged, ageNote, button, dialog, mapModules, nameText, precedenceChip, precedenceOf, reasonText } from '../ui/parts.mjs';
import { answerPanel, attempt, closeDialogs } from './answer.mjs';
import { describe, excerpt, ICONS, missingLines, toneOf } from './describe.mjs';
import { obligations, post, shown } from './list.mjs';
import { noticeLists } from './notices.mjs';

/** @typedef {import('./list.mjs').Obligation} Obligation */

// An order can be acknowledged here only if all of it is shown.
const MAX_ORDER = 1000;

export function openSheet() {
  const list = h('ul', { class: 'open-list', id: 'open-list' });
  const more = h('p', { class: 'quiet' });
  const sheet = dialog(t('open.title'), { cls: 'sheet', onclose: () => stop() });
  const notices = noticeLists();
  const paint = () => {
    if (notices.paint() + shown().length === 0) sheet.close();
    // Only what a card shows is compared: a button that is replaced during a press loses the click.
    const signature = (/** @type {Obligation} */ o) => JSON.stringify([o.time, o.overdue, o.missing, o.message?.text]);
    reconcile(list, shown(), (/** @type {Obligation} */ o) => o.id, signature, card);
    replace(more, obligations.more > 0 ? t('open.more', { count: obligations.more }) : null);
  };
  const stop = on(['obligations', 'notices'], paint);
  replace(sheet.body, notices.above, list, notices.below, more);
  paint();
}

/** @param {Obligation} o */
function card(o) {
  const { what, who } = describe(o);
  const error = h('p', { class: 'error', role: 'alert' });
  return h('li', { class: 'open-card', 'data-kind': toneOf(o) },
    h('p', { class: 'open-title' }, icon(ICONS[o.kind]), h('span', { class: 'strong' }, what), ageNote(o.message ?? o.emergency) ?? aged(o.time)),
    h('p', { class: 'strong' }, h('bdi', who || nameText(o.message?.to ?? o.from)), ' ', o.kind === 'order' ? precedenceChip(precedenceOf(o.message)) : null),
    BODIES[o.kind](o, error), error);
}

const quote = (/** @type {unknown} */ words) => h('p', { class: 'open-text', dir: 'auto' }, words);
const actions = (/** @type {unknown[]} */ ...buttons) => h('div', { class: 'open-actions' }, buttons);

/** @param {any} m */
const chatButton = (m) => button(t('open.chat'), () => {
  closeDialogs();
  location.hash = messageLink(m);
}, { 'data-focus': 'chat' });

/** @param {Obligation} o */
const reportButton = (o) => button(t('report.open'), () => openReport(o.report?.id ?? ''), { iconName: 'reports', 'data-focus': 'report' });

/** @param {Obligation} o */
const closeButton = (o) => button(t('open.dismiss'), () => {
  obligations.closed.add(o.id);
  changed('obligations');
}, { 'data-focus': 'dismiss' });

/** @param {Obligation} o */
const reportSummary = (o) => o.report && [quote(headline(o.report)), statePanel(() => rowOfMessage(o.report?.id ?? '') ?? o.report)];

/** @type {Record<Obligation['kind'], (o: Obligation, error: HTMLElement) => unknown>} */
const BODIES = {
  emergency(o, error) {
    const show = attempt(error, async () => {
      const map = await mapModules();
      closeDialogs();
      map.showObject(o.emergency);
    });
    return [quote(text.label(o.emergency.label, 160)), answerPanel(o.emergency),
      forbidden('map') ? null : actions(button(t('open.map'), show, { iconName: 'map', 'data-focus': 'map' }))];
  },
  order({ message: m }, error) {
    const whole = !m.burn_s && m.text?.length <= MAX_ORDER;
    const burned = m.reason_code === 'burned';
    const acknowledge = attempt(error, () => call('POST', `/messages/${encodeURIComponent(m.id)}/acknowledge`));
    return [quote(whole ? rich(text.plain(m.text)) : excerpt(m)), h('p', { class: 'open-missing' }, burned ? null : reasonText(m)),
      actions(whole || burned ? button(t('open.acknowledge'), acknowledge, { kind: 'primary', 'data-focus': 'ack' }) : null, chatButton(m))];
  },
  unconfirmed(o, error) {
    return [quote(excerpt(o.message)), (o.report ? [describe(o).line] : missingLines(o)).map((line) => h('p', { class: 'open-missing' }, line)),
      actions(chatButton(o.message), button(t('open.dismiss'), attempt(error, () => post(o, 'dismiss')), { 'data-focus': 'dismiss' }))];
  },
  report: (o) => [reportSummary(o), h('p', { class: 'open-missing' }, o.message && reasonText(o.message)), actions(reportButton(o))],
  expired: (o) => [reportSummary(o), actions(reportButton(o), closeButton(o))],
  ended: (o) => actions(closeButton(o)),
};
