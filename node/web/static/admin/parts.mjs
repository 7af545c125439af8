// @ts-check
// What the admin's screens are made of.
import { h, replace } from '../lib/dom.mjs';
import { currentLanguage, has, t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { label } from '../lib/text.mjs';
import { Refusal, is, signed } from './calls.mjs';

/** @typedef {import('./calls.mjs').Proof} Proof */
/** @typedef {Record<string, unknown>} Attributes */
/** @typedef {{ el: HTMLDialogElement, show: (...parts: unknown[]) => void, close: () => void }} Sheet */

/** A name that somebody chose, which cannot reorder what stands around it. */
export const named = (/** @type {string} */ text) => h('bdi', label(text, 80));

/** A sentence that the node has in English alone. */
export const english = (/** @type {string} */ text) => h('span', { lang: 'en' }, label(text, 2000));

/** The word for a code of the node; one that this page does not know is shown as it is. */
export const word = (/** @type {string} */ key, /** @type {string} */ code) => (has(key) ? t(key) : label(code, 80));

/** @type {(text: string, onclick: () => unknown, attributes?: Attributes & { kind?: string, sign?: string }) => HTMLButtonElement} */
export const button = (text, onclick, { kind = '', sign = '', ...attributes } = {}) => h('button', { type: 'button', class: `button ${kind}`.trim(), onclick, ...attributes }, sign ? icon(sign) : null, h('span', text));

export const actions = (/** @type {unknown[]} */ ...keys) => h('div', { class: 'actions' }, keys);
export const quiet = (/** @type {unknown[]} */ ...text) => h('p', { class: 'quiet' }, text);
export const notice = (/** @type {unknown[]} */ ...text) => h('p', { class: 'notice' }, icon('warn'), h('span', text));
export const points = (/** @type {unknown[]} */ list) => h('ul', { class: 'points' }, list.map((x) => h('li', x)));

/** @type {(text: unknown, tone?: string) => HTMLElement} */
export const chip = (text, tone = '') => h('span', { class: `chip ${tone}`.trim() }, text);

/** @type {Record<string, string>} */
const TONES = { done: 'good', back: 'bad', refused: 'bad' };

/** How far a node is with a command. */
export const progress = (/** @type {{ state: string, why?: string }} */ p) => [chip(word(`admin.progress.${p.state}`, p.state), TONES[p.state] ?? 'wait'), p.why ? [' ', word(`admin.why.${p.why}`, p.why)] : null];

/** @type {(title: string, ...parts: unknown[]) => HTMLElement} */
export const card = (title, ...parts) => h('section', { class: 'card' }, h('h2', title), parts);

/** Rows of "name: value"; those without a value are left out. */
export const facts = (/** @type {[string, unknown][]} */ rows) => h('dl', { class: 'facts' }, rows.filter(([, v]) => v).map(([k, v]) => h('div', h('dt', k), h('dd', v))));

/** @type {(text: unknown, input: HTMLElement, hint?: unknown) => HTMLElement} */
export function field(text, input, hint) {
  if (hint) input.setAttribute('aria-describedby', `${input.id}-hint`);
  return h('div', { class: 'field' }, h('label', { for: input.id }, text), input, hint ? h('p', { class: 'quiet', id: `${input.id}-hint` }, hint) : null);
}

/** @type {(id: string, attributes?: Attributes) => HTMLInputElement} */
export const line = (id, attributes = {}) => h('input', { id, type: 'text', autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', maxlength: 256, ...attributes });

/** @type {(id: string, text: unknown, checked?: boolean) => { el: HTMLElement, input: HTMLInputElement }} */
export function check(id, text, checked = false) {
  const input = h('input', { id, type: 'checkbox', checked });
  return { input, el: h('label', { class: 'check' }, input, h('span', text)) };
}

/**
 * Keys of which one is down; the first is unless another is named.
 * @param {string} name
 * @param {string} legend
 * @param {[string, string][]} options value and words
 * @param {string} [current]
 */
export function choice(name, legend, options, current = options[0]?.[0]) {
  /** @type {HTMLElement} */
  const el = h('fieldset', { class: 'choice', id: name }, h('legend', legend), h('div', { class: 'choice-keys' }, options.map(([value, words]) => h('label', { class: 'choice-key' },
    h('input', { type: 'radio', name, value, checked: value === current }), h('span', { class: 'choice-face' }, words)))));
  return { el, value: () => /** @type {HTMLInputElement} */ (el.querySelector('input:checked')).value };
}

/**
 * A key that opens the device's chooser of files.
 * @param {string} id
 * @param {string} text
 * @param {(files: File[]) => Promise<unknown>} chosen
 * @param {Attributes} [attributes]
 */
export function chooser(id, text, chosen, attributes = {}) {
  const error = h('p', { class: 'error', role: 'alert' });
  const input = h('input', { id, type: 'file', hidden: true, ...attributes });
  const key = button(text, () => input.click(), { kind: 'primary wide', sign: 'files' });
  input.addEventListener('change', () => {
    const files = [...input.files];
    input.value = ''; // the same file may be chosen again once it is mended
    if (files.length) working(key, error, () => chosen(files));
  });
  return [input, error, actions(key)];
}

/** @type {(id: string, title: unknown, below: unknown, open: (() => unknown) | string, sign: string | HTMLElement) => HTMLElement} */
export function row(id, title, below, open, sign) {
  const inside = [typeof sign === 'string' ? h('span', { class: 'avatar' }, icon(sign)) : sign, h('span', { class: 'row-main' }, h('span', { class: 'row-name' }, title), h('span', { class: 'row-bottom wrap' }, below))];
  return h('li', typeof open === 'string' ? h('a', { class: 'row', id, href: open }, inside) : h('button', { type: 'button', class: 'row', id, onclick: open }, inside));
}

export const rows = (/** @type {unknown[]} */ list) => h('ul', { class: 'tiles' }, list);

/** What a person has to mend before anything is sent. */
export const mend = (/** @type {string} */ words) => new Refusal('mend', words);

// For these the page's own words say all. For others the node's sentence names what is wrong.
const PLAIN = ['unreachable', 'too_many_attempts', 'too_many_requests', 'tls_required', 'busy', 'internal', 'too_large', 'too_slow',
  'no_admin_session', 'second_needed', 'bad_second', 'paper_only', 'type_password', 'admin_locked'];

/** @param {unknown} cause */
export function explain(cause) {
  if (!(cause instanceof Refusal)) throw cause;
  const { code, message, wait } = cause;
  if (code === 'mend') return message;
  if (has(`admin.error.${code}`)) return t(`admin.error.${code}`);
  if (PLAIN.includes(code)) return t(`error.${code}`, { n: Math.max(1, wait) });
  const sentence = english(`${message.replace(/^[a-z]+ /, (first) => first[0].toUpperCase() + first.slice(1))}.`);
  return currentLanguage() === 'en' ? sentence : [t(code === 'exists' ? 'error.exists' : 'admin.refused'), ' ', sentence];
}

/**
 * Runs an action with its key held down, and shows what it throws. The key keeps the focus.
 * @param {HTMLElement} key
 * @param {HTMLElement} error
 * @param {() => unknown} action
 */
async function working(key, error, action) {
  if (key.hasAttribute('aria-disabled')) return;
  replace(error);
  key.setAttribute('aria-disabled', 'true');
  try {
    await action();
  } catch (cause) {
    replace(error, icon('warn'), h('span', explain(cause)));
  } finally {
    key.removeAttribute('aria-disabled');
  }
}

/** @type {(id: string, text: string, fields: unknown[], action: () => unknown, kind?: string) => HTMLFormElement} */
export function form(id, text, fields, action, kind = 'primary') {
  const error = h('p', { class: 'error', role: 'alert' });
  const key = h('button', { type: 'submit', class: `button ${kind} wide`, id: `${id}-submit` }, h('span', text));
  const onsubmit = (/** @type {Event} */ e) => {
    e.preventDefault();
    working(key, error, action);
  };
  return h('form', { id, novalidate: true, onsubmit }, fields, error, actions(key));
}

let sheets = 0;

/** Opens a dialog. The browser keeps the focus inside it, and gives it back. @type {(title: unknown) => Sheet} */
export function sheet(title) {
  const id = `sheet-${++sheets}`;
  const body = h('div', { class: 'dialog-body', tabindex: '0', role: 'group', 'aria-labelledby': id });
  /** @type {HTMLDialogElement} */
  const el = h('dialog', { class: 'dialog', 'aria-labelledby': id, onclose: () => el.remove() }, h('div', { class: 'dialog-head' }, h('h2', { id }, title),
    h('button', { type: 'button', class: 'icon-button close', 'aria-label': t('close'), onclick: () => el.close() }, icon('close'))), body);
  document.body.append(el);
  el.showModal();
  const show = (/** @type {unknown[]} */ ...parts) => {
    const content = h('div', { class: 'dialog-content', tabindex: '-1' }, parts);
    replace(body, content);
    content.focus({ preventScroll: true });
    body.scrollTop = 0;
    content.querySelector('input:is([type="text"], [type="password"]):not(details *, [hidden] *), textarea')?.focus({ preventScroll: true });
  };
  return { el, show, close: () => el.close() };
}

export const closeSheets = () => document.querySelectorAll('dialog').forEach((d) => d.close());

/** Says that something is done, closes what asked for it, and has the screen looked at again. */
export function done(/** @type {string} */ words) {
  closeSheets();
  dispatchEvent(new CustomEvent('admin:done', { detail: words }));
}

/**
 * Asks before an act. What cannot be undone needs a tick too.
 * @param {string} title
 * @param {unknown[]} parts
 * @param {() => Promise<string>} action gives the words for when it is done, or none if it shows its own result
 * @param {boolean} [final]
 */
export function confirm(title, parts, action, final = false) {
  const sure = check('sure', t('admin.final'));
  sheet(title).show(form('confirm', title, [parts, final ? sure.el : null], async () => {
    if (final && !sure.input.checked) throw mend(t('admin.final.missing'));
    const words = await action();
    if (words) done(words);
  }, final ? 'danger' : 'primary'));
}

/**
 * A form for the admin password. It asks for the second factor when the node does.
 * @param {string} id
 * @param {string} text
 * @param {(proof: Proof) => Promise<unknown>} action
 */
export function proofForm(id, text, action) {
  const password = line(`${id}-password`, { type: 'password', autocomplete: 'current-password', maxlength: 1000 });
  const code = line(`${id}-code`, { autocomplete: 'one-time-code', class: 'code', maxlength: 40 });
  const second = field(t('admin.code'), code, t('admin.code.hint'));
  second.hidden = true;
  return form(id, text, [field(t('admin.password'), password), second], async () => {
    if (!password.value) throw mend(t('error.type_password'));
    try {
      await action({ password: password.value, code: code.value.trim() });
      password.value = '';
    } catch (cause) {
      const first = second.hidden;
      if (is(cause, 'second_needed', 'bad_second', 'paper_only', 'admin_locked')) second.hidden = false;
      (is(cause, 'bad_password') || second.hidden ? password : code).focus();
      if (!first || !is(cause, 'second_needed')) throw cause;
    }
  });
}

/**
 * Makes a call with the admin's key. Where the session is not enough, the password is asked for.
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export async function act(path, body = {}) {
  try {
    return await signed(path, body);
  } catch (cause) {
    if (!is(cause, 'type_password')) throw cause;
    return new Promise((resolve, reject) => {
      const s = sheet(t('admin.password'));
      s.el.addEventListener('close', () => reject(cause));
      s.show(quiet(t('error.type_password')), proofForm('again', t('admin.next'), async (proof) => {
        resolve(await signed(path, body, proof));
        s.close();
      }));
    });
  }
}

const LOOK_MS = 3000;

/**
 * An element that shows what load gives, and follows it for as long as it is on the page. It is
 * painted anew only when that has changed, or by its repaint().
 * @template T
 * @param {() => Promise<T>} load
 * @param {(value: T) => unknown} paint
 */
export function live(load, paint) {
  const error = h('p', { class: 'error', role: 'alert' });
  const content = h('div', { class: 'stack' }, quiet(t('admin.loading')));
  /** @type {HTMLElement} */
  const el = h('div', error, content);
  /** @type {T | undefined} */
  let value;
  let asked = 0;
  const repaint = () => {
    if (value === undefined) return;
    const focus = content.contains(document.activeElement) ? document.activeElement?.id : '';
    replace(content, paint(value));
    if (focus) document.getElementById(focus)?.focus({ preventScroll: true });
  };
  const look = async () => {
    const turn = ++asked;
    try {
      const next = await load();
      if (turn !== asked) return;
      replace(error);
      if (JSON.stringify(next) !== JSON.stringify(value)) {
        value = next;
        repaint();
      }
    } catch (cause) {
      if (!error.firstChild) replace(error, icon('warn'), h('span', explain(cause)));
    }
    setTimeout(() => turn === asked && again(), LOOK_MS);
  };
  const again = () => (el.isConnected ? look() : removeEventListener('admin:done', again));
  addEventListener('admin:done', again);
  look();
  return { el, repaint };
}

/** @type {(title: unknown, ...parts: unknown[]) => HTMLElement} */
export const screen = (title, ...parts) => h('div', { class: 'page stack' }, h('h1', { tabindex: '-1' }, title), parts);
