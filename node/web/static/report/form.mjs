// @ts-check
// The dialog in which a report is filled in and sent.
import { h, replace } from '../lib/dom.mjs';
import { now, t } from '../lib/i18n.mjs';
import { toMGRS } from '../lib/position.mjs';
import { changed, conversationIn, draftFor, forbidden, on, state } from '../model.mjs';
import { keepCurrent, locate, refreshReceiver, rescuePlace } from '../place/own.mjs';
import { keepModules } from '../ui/keeping.mjs';
import { button, choice, dialog, errorText, PRECEDENCES } from '../ui/parts.mjs';
import { readAloud } from './aloud.mjs';
import { control } from './fields.mjs';
import { reportIcon } from './icons.mjs';
import { ownLocation, typedLocation } from './location.mjs';
import { isUrgent, MUST_ACT, MustAct } from './mustact.mjs';
import { publicWarning, recipientChoice, recipientName } from './recipients.mjs';
import { dateTimeGroup, partsOf, reportOf, textOf } from './text.mjs';
import { term } from './words.mjs';

/**
 * @typedef {import('./text.mjs').Answers} Answers
 * @typedef {object} Origin Where a form was opened.
 * @property {string} [to] the chat
 * @property {() => void} [onsent] shows the report where the form was opened
 * @property {{lat: number, lon: number}} [centre] of the map
 * @property {{id: string, answers: Answers}} [original] the report that this one corrects
 * @typedef {Origin & {callsign: string, everybody: string}} Context
 */

/** Answers that the next report starts with, while the page stays unlocked. @type {Map<string, string>} */
const previous = new Map();
on('forgotten', () => previous.clear());

const total = (value = '') => partsOf(value).reduce((sum, part) => sum + Number(part.count), 0);

export class ReportForm {
  #form;
  #context;
  #to;
  #precedence;
  #sheet;
  #controls;
  #mustAct;
  #hint = h('p', { class: 'quiet', id: 'report-place' });
  #warning = h('div');
  #error = h('p', { class: 'error', role: 'alert' });
  #submit = button('', () => this.#send(), { kind: 'primary', id: 'report-send' });
  #cleanups = [on('own', () => this.#paint()), on('forgotten', () => this.#sheet.close())];

  /** @param {import('./text.mjs').Form} form @param {Context} context */
  constructor(form, context, { to = context.to ?? context.everybody, precedence = form.precedence, error = '' } = {}) {
    this.#form = form;
    this.#context = context;
    this.#to = to;
    this.#precedence = precedence;
    this.#controls = new Map(form.fields.map((field) => [field.label, control(field, (value) => this.#set(field.label, value))]));
    this.#mustAct = new MustAct(form, (list) => this.#set(MUST_ACT, list));
    this.#sheet = dialog(form.name, { cls: 'report-dialog', onclose: () => this.#cleanups.forEach((stop) => stop()) });
    this.#build();
    this.#address(this.#to);
    replace(this.#error, error);
    if (forbidden('location')) return;
    this.#cleanups.push(keepCurrent());
    if (rescuePlace()?.old === false && rescuePlace()?.source !== 'receiver') return;
    refreshReceiver();
    locate().catch(() => {}); // the hint says that there is no position
  }

  get #draft() {
    return draftFor(`report:${this.#context.original?.id ?? this.#form.name}`);
  }

  /** The user's own input, which is stored like the draft of a chat. @returns {Answers} */
  get #typed() {
    return this.#draft.more ?? this.#context.original?.answers ?? {};
  }

  set #typed(answers) {
    this.#draft.more = answers;
    changed('typed');
  }

  /** An undefined value restores the default. @param {string} label @param {string} [value] */
  #set(label, value) {
    const typed = { ...this.#typed, [label]: value ?? '' };
    if (value === undefined) delete typed[label];
    this.#typed = typed;
    replace(this.#error);
    this.#paint();
  }

  get #location() {
    const before = this.#context.original?.answers.Location;
    if (before && before === this.#typed.Location) return { value: before, hint: '' };
    return 'Location' in this.#typed ? typedLocation(this.#typed.Location) : ownLocation(this.#form.name);
  }

  /** The input over the defaults. No default says anything about the enemy. @returns {Answers} */
  get #answers() {
    const { Patients = '1 urgent' } = this.#typed;
    const medevac = this.#form.name === 'MEDEVAC' && { Patients, Equipment: 'none', Type: Patients && `${total(Patients)} litter` };
    const common = { Location: ownLocation(this.#form.name).value, Callsign: this.#context.callsign, Time: dateTimeGroup(now()) };
    return Object.assign(Object.create(null), common, Object.fromEntries(previous), medevac, this.#typed);
  }

  get #report() {
    const fields = [...this.#form.fields, { label: MUST_ACT, kind: 'text' }];
    return reportOf({ ...this.#form, fields }, Object.assign(this.#answers, { Location: this.#location.value, [MUST_ACT]: this.#mustAct.value }));
  }

  #build() {
    const { to, everybody, centre } = this.#context;
    this.#controls.get('Location')?.el.append(this.#hint, h('div', { class: 'report-actions' },
      button(t('report.use_own'), () => this.#set('Location'), { iconName: 'position', id: 'report-own' }),
      centre && button(t('report.use_centre'), () => this.#set('Location', toMGRS(centre.lat, centre.lon)), { iconName: 'map', id: 'report-centre' })));
    const restored = h('div', { class: 'report-restored' }, h('p', t('report.restored')), button(t('report.clear'), () => {
      this.#draft.more = null;
      changed('typed');
      this.#paint();
      restored.remove();
    }, { id: 'report-clear' }));
    const precedences = PRECEDENCES.map((p) => ({ value: p.toLowerCase(), label: t(`precedence.${p}`), icon: p }));
    replace(this.#sheet.body, this.#draft.more && restored, [...this.#controls.values()].map((c) => c.el),
      choice(t('compose.precedence'), 'report-precedence', precedences, this.#precedence, (/** @type {string} */ p) => {
        this.#precedence = p;
        this.#paint();
      }),
      !to && recipientChoice(this.#to, everybody, (picked) => this.#address(picked)), this.#mustAct.el);
    const aloud = h('button', { type: 'button', class: 'button', id: 'report-aloud', 'aria-label': t('report.aloud'), title: t('report.aloud'), onclick: () => readAloud(this.#report) }, reportIcon('aloud'));
    this.#sheet.el.append(h('div', { class: 'report-foot' }, this.#warning, this.#error, h('div', { class: 'report-send' }, aloud, this.#submit)));
  }

  /** @param {string} to */
  #address(to) {
    this.#to = to;
    this.#submit.disabled = !to;
    replace(this.#submit, h('span', to ? t('report.send', { name: recipientName(to) }) : t('report.to')));
    replace(this.#warning, publicWarning(to));
    this.#paint();
  }

  #paint() {
    const answers = this.#answers;
    for (const [label, { show }] of this.#controls) show(answers[label] ?? '');
    this.#mustAct.show(answers[MUST_ACT] ?? '', this.#to, this.#precedence);
    replace(this.#hint, this.#location.hint);
    this.#sheet.el.querySelector('#report-own').hidden = !('Location' in this.#typed);
  }

  /** @param {string} label @param {string} words */
  #refuse(label, words) {
    replace(this.#error, words);
    const input = /** @type {HTMLElement | undefined} */ (this.#controls.get(label)?.el.querySelector('input, button'));
    input?.focus();
  }

  #send() {
    const report = this.#report;
    const { Patients, Type } = this.#answers;
    const missing = this.#form.fields.find((field) => field.required && !report.lines.some((line) => line.label === field.label));
    if (missing) this.#refuse(missing.label, t('report.missing', { name: term(missing.label) }));
    else if (this.#form.name === 'MEDEVAC' && Type && total(Type) !== total(Patients)) this.#refuse('Type', t('report.totals'));
    else {
      this.#submit.disabled = true;
      keepModules().then((keep) => this.#queue(keep, textOf(report)), () => {
        this.#submit.disabled = false;
        replace(this.#error, t('error.unreachable'));
      });
    }
  }

  /** Hands the report to the outbox. A refusal opens the form again. @param {import('../ui/keeping.mjs').Keep} keep @param {string} text */
  #queue(keep, text) {
    const typed = this.#typed;
    for (const label of ['Frequency', 'Callsign']) if (label in typed) previous.set(label, typed[label]);
    const asks = isUrgent(this.#form.name, this.#precedence) || Boolean(this.#mustAct.value || this.#form.must_act);
    this.#draft.more = null; // stored in the same write as the text
    keep.addText(this.#to, text, { precedence: this.#precedence, ask_ack: asks }, (e) => {
      this.#sheet.close();
      this.#typed = typed;
      new ReportForm(this.#form, this.#context, { to: this.#to, precedence: this.#precedence, error: errorText(e) });
      return true;
    }, this.#context.original?.id);
    replace(this.#sheet.body, h('p', { role: 'status' }, t('report.waiting')));
    this.#sheet.el.querySelector('.report-foot').remove();
    this.#cleanups.splice(0).forEach((stop) => stop());
    this.#cleanups.push(on('conversations', () => this.#showChat()));
    this.#showChat();
  }

  /** Leads to the chat, which shows its delivery and its state, as soon as it is listed. */
  #showChat() {
    const chat = conversationIn(this.#to);
    if (!chat && !this.#context.to) return;
    this.#sheet.close();
    const seenHere = this.#context.to || (this.#context.onsent && state.connection !== 'down'); // only a chat shows the outbox
    if (seenHere) this.#context.onsent?.();
    else location.hash = `#/chats/c/${encodeURIComponent(String(chat?.id))}`;
  }
}
