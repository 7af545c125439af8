// @ts-check
// The composer: the text field, the send button, and a "+" button that opens the controls for
// files, positions, precedence and expiry. keep/ adds photos, voice notes and the rows of unsent
// messages.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { span, t } from '../lib/i18n.mjs';
import { personIn } from '../lib/conversation.mjs';
import * as text from '../lib/text.mjs';
import { sendOnEnter, textBeside } from '../lib/typing.mjs';
import * as model from '../model.mjs';
import { keep, keepModules } from './keeping.mjs';
import { choice, errorText, iconButton, nameText, PRECEDENCES, ruled } from './parts.mjs';
import { sharePosition } from './place.mjs';

export const MAX_TEXT = 32 << 10; // bytes of UTF-8; the network's limit
const TTLS = [0, 3600, 6 * 3600, 86400, 3 * 86400, 7 * 86400]; // seconds; 0 is the network's default
const BURNS = [0, 30, 300, 3600]; // seconds after reading
const MAX_ROWS = 8;
const DRAFT_NOTIFY_MS = 300; // the delay before the chat list shows typed text

/**
 * A composer's elements and methods. `waiting` is the list of unsent messages, which the caller
 * places after the conversation's last message. say() shows an error, or clears it if given ''.
 * @typedef {{to: string, person: () => any, onsent: () => void, el: HTMLElement, form: HTMLElement, input: HTMLTextAreaElement,
 *   send: HTMLButtonElement, plus: HTMLElement, options: HTMLElement, tools: HTMLElement, choices: HTMLElement, chips: HTMLElement,
 *   error: HTMLElement, archived: HTMLElement, waiting: HTMLElement, over: boolean, unsure?: {of: string, once: string},
 *   sendText: (words: string) => void, refusal?: (files: File[]) => string,
 *   say: (words: string) => void, attach: (files: File[]) => void, dropOn: (el: HTMLElement) => void, focus: () => void, leave: () => void}} Composer
 */

/**
 * Builds the composer for a conversation.
 * @param {string} to
 * @param {() => any} person
 * @param {() => void} onsent is called after something was sent
 */
export function composer(to, person, onsent) {
  const c = /** @type {Composer} */ ({ to, person, onsent });
  build(c);
  const stop = [model.on(['drafts', 'session'], () => showDraft(c)), model.on('policy', () => paintPolicy(c)), model.on('archive', () => paintArchive(c))];
  let left = false;
  c.leave = () => {
    left = true;
    stop.forEach((f) => f());
  };
  c.focus = () => c.input.focus();
  c.say = (words) => replace(c.error, words ? [icon('warn'), h('span', words)] : []);
  c.sendText = (words) => {
    model.draftFor(to).text = words;
    send(c);
  };
  c.attach = (files) => attach(c, files);
  c.dropOn = (el) => dropTarget(c, el);
  keepModules().then((k) => {
    if (left) return;
    stop.push(k.equip(c));
    paintPolicy(c);
  }, () => {}); // without keep/, texts are sent directly
  showDraft(c);
  paintPolicy(c);
  paintArchive(c);
  return c;
}

/** Shows, before the user writes, who archives messages and which incoming messages were refused. */
function paintArchive(/** @type {Composer} */ c) {
  const { readers = [], refused = [] } = model.state.archive ?? {};
  const notices = readers.map((/** @type {any} */ r) => (r.self ? t('archive.self') : t(r.network ? 'archive.by_partner' : r.has_keys ? 'archive.by' : 'archive.by_no_keys', { name: text.label(r.user?.name, 64), network: r.network })));
  if (readers.some((/** @type {{stops?: string}} */ r) => r.stops)) notices.push(t('archive.stops'));
  let release = null;
  for (const r of refused) {
    for (const p of r.from ?? []) {
      if (r.in ? r.in !== c.to : p.id !== personIn(c.to)) continue;
      notices.push(t(`archive.${r.code}`, { name: text.label(p.name, 64) }));
      if (r.code === 'old_key') release = h('button', { type: 'button', class: 'button', id: 'release', onclick: () => api.release(p.id).then((v) => c.say(v.left ? t('archive.left') : ''), (e) => c.say(errorText(e))) }, t('archive.release'));
    }
  }
  c.archived.hidden = notices.length === 0;
  replace(c.archived, notices.length ? [icon('lock'), h('span', notices.join(' ')), release] : []);
}

/** Disables the buttons that a policy forbids, and explains why. */
function paintPolicy(/** @type {Composer} */ c) {
  const notices = new Set();
  for (const b of /** @type {NodeListOf<HTMLButtonElement>} */ (c.el.querySelectorAll('[data-needs]'))) {
    const group = model.forbidden(b.dataset.needs);
    b.disabled = group !== '';
    b.title = group && ruled(`policy.no_${b.dataset.needs}`, group);
    if (group) notices.add(b.title);
  }
  c.options.querySelector('#compose-forbidden')?.remove();
  if (notices.size) c.tools.after(h('p', { class: 'quiet', id: 'compose-forbidden' }, [...notices].join(' ')));
}

function build(/** @type {Composer} */ c) {
  c.input = h('textarea', { id: 'compose', rows: 1, class: 'compose-input', placeholder: t('compose.placeholder'), 'aria-label': t('compose.label', { name: nameText(c.person()) }), dir: 'auto', 'aria-describedby': 'compose-error' });
  let notifyTimer = 0;
  c.input.addEventListener('input', () => {
    model.draftFor(c.to).text = c.input.value;
    model.changed('typed');
    notifyTimer ||= setTimeout(() => { notifyTimer = 0; model.changed('drafts'); }, DRAFT_NOTIFY_MS);
    paintField(c);
  });
  sendOnEnter(c.input, () => send(c));
  c.input.addEventListener('paste', (e) => {
    if (!e.clipboardData?.files.length) return;
    e.preventDefault();
    const files = [...e.clipboardData.files];
    const words = textBeside(e.clipboardData.getData('text/plain'), files);
    if (words) c.input.setRangeText(words, c.input.selectionStart, c.input.selectionEnd, 'end');
    c.input.dispatchEvent(new Event('input'));
    attach(c, files);
  });
  const pick = h('input', { type: 'file', multiple: true, class: 'vh', tabindex: '-1', 'aria-hidden': 'true', id: 'compose-files', onchange: () => { attach(c, [...pick.files]); pick.value = ''; } });
  const tool = (/** @type {string} */ name, /** @type {string} */ needs, /** @type {() => void} */ onclick) => h('button', { type: 'button', class: 'button', id: `compose-${name}`, 'data-needs': needs, onclick }, icon(name), h('span', t(`compose.${name}`)));
  c.tools = h('div', { class: 'compose-tools' }, tool('attach', 'files', () => pick.click()),
    tool('position', 'location', () => (model.draftFor(c.to).more?.burn_s ? c.say(t('compose.burn_position')) : sharePosition(c.to, nameText(c.person()), () => { setOptionsOpen(c, false); c.focus(); c.onsent(); }))));
  c.choices = h('div', { class: 'compose-choices' });
  c.options = h('div', { class: 'compose-options', id: 'compose-options', hidden: true }, c.tools, c.choices);
  c.plus = iconButton('plus', t('compose.options'), () => setOptionsOpen(c, Boolean(c.options.hidden)), { id: 'compose-plus', 'aria-expanded': 'false', 'aria-controls': 'compose-options' });
  c.send = h('button', { type: 'submit', class: 'button primary send', 'aria-label': t('compose.send'), title: t('compose.send') }, icon('send'));
  c.form = h('form', { class: 'compose-row', novalidate: true, onsubmit: (/** @type {Event} */ e) => { e.preventDefault(); send(c); c.focus(); } }, c.plus, c.input, c.send);
  c.chips = h('p', { class: 'compose-chips', hidden: true });
  c.error = h('p', { class: 'error', id: 'compose-error', role: 'alert' });
  c.archived = h('p', { class: 'notice archived', id: 'compose-archived', role: 'status', hidden: true });
  c.waiting = h('ol', { class: 'waiting', id: 'waiting' });
  c.el = h('div', { class: 'composer' }, c.archived, c.error, c.options, c.chips, c.form, pick);
  c.el.addEventListener('keydown', (e) => {
    if (e.key !== 'Escape' || c.options.hidden) return;
    e.stopPropagation();
    setOptionsOpen(c, false);
  });
}

/**
 * @param {Composer} c
 * @param {HTMLElement} el
 */
function dropTarget(c, el) {
  const hint = h('p', { class: 'drop-hint', hidden: true }, icon('attach'), h('span', t('compose.drop')));
  el.append(hint);
  const hasFiles = (/** @type {DragEvent} */ e) => [...(e.dataTransfer?.types ?? [])].includes('Files');
  el.addEventListener('dragover', (e) => {
    if (!hasFiles(e)) return;
    e.preventDefault();
    hint.hidden = c.el.hidden;
  });
  el.addEventListener('dragleave', (e) => { if (!el.contains(/** @type {Node | null} */ (e.relatedTarget))) hint.hidden = true; });
  el.addEventListener('drop', (e) => {
    hint.hidden = true;
    if (!hasFiles(e)) return;
    e.preventDefault();
    if (!c.el.hidden) attach(c, [...e.dataTransfer?.files ?? []]);
  });
}

/** Updates the composer from the draft. */
function showDraft(/** @type {Composer} */ c) {
  const d = model.draftFor(c.to);
  if (c.input.value !== d.text) c.input.value = d.text;
  paintField(c);
  paintOptions(c);
}

/** Sizes the field to its text, up to MAX_ROWS, and shows an error if the text is too long. */
function paintField(/** @type {Composer} */ c) {
  let rows = 1;
  c.input.rows = rows;
  while (rows < MAX_ROWS && c.input.scrollHeight > c.input.clientHeight + 1) {
    rows++;
    c.input.rows = rows;
  }
  const over = new TextEncoder().encode(c.input.value).length - MAX_TEXT;
  if (over > 0 || c.over) c.say(over > 0 ? t('compose.too_long', { n: over }) : '');
  c.over = over > 0;
  c.send.disabled = c.over;
  c.el.classList.toggle('blank', c.input.value === '');
}

function send(/** @type {Composer} */ c) {
  const d = model.draftFor(c.to);
  if (c.over || !d.text.trim()) return;
  const words = d.text;
  const options = { ...model.optionsOf(d), ...d.more };
  Object.assign(d, model.blankDraft());
  model.changed('drafts');
  c.say('');
  setOptionsOpen(c, false);
  showDraft(c); // clear the field before the next keystroke
  const restoreDraft = (/** @type {any} */ e) => {
    model.putBack(c.to, words, options);
    c.say(errorText(e));
    return true;
  };
  const add = (/** @type {import('./keeping.mjs').Keep} */ k) => k.addText(c.to, words, options, (e) => c.el.isConnected && restoreDraft(e));
  if (keep) add(keep);
  else keepModules().then(add, () => sendDirectly(c, { in: c.to, text: words, ...options }).catch(restoreDraft));
  c.onsent();
}

/**
 * Sends without the outbox, for a page that could not load keep/. Resending the same body after a
 * failure reuses the idempotency key.
 * @param {Composer} c
 * @param {object} body
 */
async function sendDirectly(c, body) {
  if (c.unsure?.of !== JSON.stringify(body)) c.unsure = { of: JSON.stringify(body), once: api.newKey() };
  const attempt = c.unsure;
  c.unsure = undefined;
  model.sent(await api.send(body, attempt.once).catch((e) => {
    c.unsure = attempt;
    throw e;
  }));
}

/**
 * @param {Composer} c
 * @param {File[]} files
 */
function attach(c, files) {
  if (!files.length) return;
  const group = model.forbidden('files'); // files may be dropped or pasted despite the disabled button
  const refusal = group ? ruled('policy.no_files', group) : c.refusal?.(files) ?? '';
  c.say(refusal);
  if (refusal) return;
  setOptionsOpen(c, false);
  keepModules().then((k) => {
    k.addFiles(c.to, files, model.takeOptions(c.to));
    c.onsent();
  }, () => c.say(t('error.unreachable')));
}

// ---- behind "+" --------------------------------------------------------------

/**
 * @param {Composer} c
 * @param {boolean} open
 */
function setOptionsOpen(c, open) {
  if (!open && c.options.contains(document.activeElement)) c.plus.focus();
  c.options.hidden = !open;
  c.plus.setAttribute('aria-expanded', String(open));
  if (open) /** @type {HTMLElement | null} */ (c.options.querySelector('button:enabled, input:checked'))?.focus();
}

function paintOptions(/** @type {Composer} */ c) {
  const d = model.draftFor(c.to);
  const pick = (/** @type {object} */ what) => {
    Object.assign(model.draftFor(c.to), what);
    model.changed('drafts');
  };
  if (!c.choices.firstChild) {
    replace(c.choices,
      choice(t('compose.precedence'), 'precedence', PRECEDENCES.map((p) => ({ value: p, label: t(`precedence.${p}`), icon: p })), '', (/** @type {string} */ v) => pick({ precedence: v })),
      h('p', { class: 'quiet precedence-what' }),
      h('details', { class: 'compose-timers', ontoggle: () => { c.options.scrollTop = c.options.scrollHeight; } }, h('summary', { id: 'compose-timers' }, icon('expiry'), h('span', t('compose.timers')), icon('down_small')),
        choice(t('compose.expiry'), 'ttl', TTLS.map((s) => ({ value: String(s), label: s ? span(s) : t('compose.expiry_default') })), '', (/** @type {string} */ v) => pick({ ttl: Number(v) })),
        choice(t('compose.burn'), 'burn', BURNS.map((s) => ({ value: String(s), label: s ? span(s) : t('compose.burn_off') })), '',
          (/** @type {string} */ v) => pick({ more: { ...model.draftFor(c.to).more, burn_s: Number(v) || undefined } }))));
  }
  const burn = d.more?.burn_s ?? 0;
  for (const radio of c.choices.querySelectorAll('input')) radio.checked = radio.value === String({ ...d, burn }[radio.name]);
  replace(c.choices.querySelector('.precedence-what'), t(`precedence.${d.precedence}.what`));
  c.chips.hidden = d.precedence === 'ROUTINE' && d.ttl === 0 && burn === 0;
  replace(c.chips, d.precedence !== 'ROUTINE' ? h('span', { class: `chip precedence ${d.precedence.toLowerCase()}` }, icon(d.precedence), t(`precedence.${d.precedence}`)) : null,
    d.ttl ? h('span', { class: 'chip expiry' }, icon('expiry'), t('message.expires', { span: span(d.ttl) })) : null,
    burn ? h('span', { class: 'chip expiry' }, icon('eye'), `${t('compose.burn')}: ${span(burn)}`) : null);
}
