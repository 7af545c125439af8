// @ts-check
// Linking another node: the old one shows a code, and the new one's login takes it.
import { h, replace } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { addWords, clock, has, number, t } from '../lib/i18n.mjs';
import { claimPhone } from '../lib/myphone.mjs';
import { drawCode } from '../qr/draw.mjs';
import { rowsOf } from '../qr/library.mjs';
import { button as anyButton, choice, dialog, errorText, linkButton as anyLink, screenModules, styles } from '../ui/parts.mjs';

/** @typedef {{outgoing?: string, incoming?: string, copied: number, skipped_files: number, tak?: boolean}} Status */

/** @type {(label: string, onclick: (() => unknown) | null, attributes?: Record<string, string>) => HTMLButtonElement} */
const button = anyButton;
/** @type {(label: string, href: string, attributes?: Record<string, string>) => HTMLElement} */
const linkButton = anyLink;

const CODE = /^[0-9A-Z]{5}(-[0-9A-Z]{5}){3}$/;
const POLL_MS = 1000;
const REDEEM_MS = 150000; // the search over a radio, and password hashing on two small boards

/** Loads the texts in the user's language, and the styles. */
export const prepare = () => Promise.all([
  screenModules(),
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('linking-styles', new URL('./linking.css', import.meta.url).pathname),
]);

/**
 * Reports the status while the dialog is open and show asks for more.
 * @param {HTMLDialogElement} el
 * @param {(status: Status) => boolean} show
 */
async function follow(el, show) {
  const status = await call('GET', '/linking', { quiet: true }).catch(() => null); // the phone may be changing networks
  if (el.open && (!status || show(status))) setTimeout(() => follow(el, show), POLL_MS);
}

/** @type {(el: HTMLElement, words: string) => void} */
const say = (el, words) => { if (el.textContent !== words) el.textContent = words; };

const field = (/** @type {string} */ label, /** @type {HTMLElement} */ input) => h('div', { class: 'field' }, h('label', { for: input.id }, label), input);

/** Asks for the password, so that the other node need not send it, and shows a new code. */
export function open() {
  const { el, body } = dialog(t('more.link'), { cls: 'linking' });
  const password = h('input', { id: 'link-own-password', type: 'password', autocomplete: 'current-password', maxlength: 1000, required: true });
  const problem = h('p', { class: 'error', role: 'alert' });
  const submit = button(t('linking.show'), null, { type: 'submit', kind: 'primary wide', id: 'link-show' });
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    submit.disabled = true;
    try {
      await showCode(el, body, await call('POST', '/linking/code', { body: { password: password.value }, quiet: true }));
    } catch (e) {
      say(problem, /** @type {{code?: string}} */ (e).code === 'bad_password' ? t('linking.wrong_password') : errorText(e));
      submit.disabled = false;
    }
  };
  replace(body, h('form', { onsubmit }, field(t('login.password'), password), problem, submit));
  password.focus();
}

/**
 * The code stays valid when the dialog closes.
 * @param {HTMLDialogElement} el
 * @param {HTMLElement} body
 * @param {{code: string, expires: string}} made
 */
async function showCode(el, body, { code, expires }) {
  const state = h('p', { class: 'strong', id: 'link-state', role: 'status' });
  const copy = button(t('linking.copy'), () => navigator.clipboard.writeText(code).then(() => say(copy, t('linking.copied')), () => {}), { kind: 'wide' }); // it can also be selected
  const offer = h('div', h('p', t('linking.how')), drawCode(await rowsOf(code), t('linking.code'), 'link-qr'), h('p', { id: 'link-text' }, code),
    navigator.clipboard ? copy : null, h('p', { class: 'quiet' }, t('linking.trust')));
  replace(body, state, offer);
  copy.focus({ preventScroll: true });
  await follow(el, ({ outgoing = 'failed' }) => {
    offer.hidden = outgoing !== 'waiting';
    say(state, t(`linking.out.${outgoing}`, { time: clock(expires) }));
    return outgoing === 'waiting' || outgoing === 'copying';
  });
}

/** Asks for the code and the password, and logs in with them. */
export function redeem() {
  const { el, body } = dialog(t('login.link'), { cls: 'linking' });
  const code = h('input', { id: 'link-code', type: 'text', autocomplete: 'off', autocapitalize: 'characters', autocorrect: 'off', spellcheck: 'false', maxlength: 64, required: true });
  const password = h('input', { id: 'link-password', type: 'password', autocomplete: 'current-password', maxlength: 1000, required: true });
  const problem = h('p', { class: 'error', id: 'link-error', role: 'alert' });
  const submit = button(t('linking.submit'), null, { type: 'submit', kind: 'primary wide', id: 'link-submit' });
  const consent = h('input', { type: 'checkbox', id: 'link-send' });
  const askConsent = h('label', { class: 'check', hidden: true }, consent, h('span', t('linking.send_password')));
  let warnedOf = ''; // the code that the consent is for
  const scan = async () => {
    code.value = await (await import('../qr/scan.mjs')).scan(CODE) || code.value;
    (code.value ? password : code).focus();
  };
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    say(problem, '');
    say(submit, t('linking.searching'));
    submit.disabled = true;
    try {
      await call('POST', '/linking/redeem', { body: { code: code.value, password: password.value, keep_password: !(consent.checked && warnedOf === code.value) }, quiet: true, signal: AbortSignal.timeout(REDEEM_MS) });
      await claimPhone(password.value);
      if (el.open) await showCopy(el, body, password.value);
      else location.reload();
    } catch (e) {
      const key = `linking.error.${/** @type {{code?: string}} */ (e).code}`;
      if (key.endsWith('.would_send_password')) {
        warnedOf = code.value;
        consent.checked = false;
        askConsent.hidden = false;
      }
      say(problem, has(key) ? t(key) : errorText(e));
      say(submit, t('linking.submit'));
      submit.disabled = false;
    }
  };
  replace(body, h('p', t('linking.where')), button(t('scan.title'), () => scan().catch(() => say(problem, t('error.unreachable'))), { id: 'link-scan', kind: 'wide', iconName: 'qr' }),
    h('form', { onsubmit }, field(t('linking.code'), code), field(t('linking.password'), password), problem, askConsent, submit));
}

/**
 * @param {HTMLDialogElement} el
 * @param {HTMLElement} body
 * @param {string} password
 */
function showCopy(el, body, password) {
  const state = h('p', { class: 'strong', id: 'link-state', role: 'status' });
  const skipped = h('p');
  const tak = takOffer(password);
  const onward = button(t('linking.continue'), () => el.close(), { kind: 'primary wide', id: 'link-continue' });
  el.addEventListener('close', () => location.reload());
  replace(body, state, skipped, h('p', { class: 'quiet' }, t('linking.burn')), tak, onward);
  onward.focus();
  return follow(el, (s) => {
    say(state, t(`linking.in.${s.incoming ?? 'failed'}`, { count: number(s.copied) }));
    say(skipped, s.skipped_files ? t('linking.skipped', { count: number(s.skipped_files) }) : '');
    tak.hidden = !s.tak;
    return s.incoming === 'copying';
  });
}

/** A TAK client needs this node's address, CA and certificate. @param {string} password */
function takOffer(password) {
  let layout = /iPhone|iPad/.test(navigator.userAgent) ? 'itak' : 'atak';
  const problem = h('p', { class: 'error', role: 'alert' });
  const make = button(t('linking.tak.get'), async () => {
    make.disabled = true;
    say(problem, '');
    try {
      const made = await call('POST', '/atak/devices', { body: { password, layout }, quiet: true });
      const href = URL.createObjectURL(new Blob([Uint8Array.from(atob(made.package), (c) => c.charCodeAt(0))], { type: 'application/zip' }));
      const save = linkButton(t('linking.tak.get'), href, { id: 'link-tak-package', kind: 'wide', download: `outrider-${layout}.zip` });
      replace(step, save);
      save.click();
    } catch (e) {
      say(problem, errorText(e));
      make.disabled = false;
    }
  }, { id: 'link-tak', kind: 'wide' });
  const apps = [{ value: 'atak', label: 'ATAK, WinTAK' }, { value: 'itak', label: 'iTAK' }];
  const step = h('div', choice(t('linking.tak.app'), 'link-app', apps, layout, (/** @type {string} */ v) => { layout = v; }), make);
  return h('div', { hidden: true }, h('h3', 'TAK'), h('p', t('linking.tak')), step, problem);
}
