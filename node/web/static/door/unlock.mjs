// @ts-check
// The start page of a node whose storage is locked.
import { h, replace } from '../lib/dom.mjs';
import { call } from './calls.mjs';
import { away, field, form, mend } from './forms.mjs';
import { say } from './words.mjs';

/** @typedef {(title: string, ...parts: unknown[]) => void} Show */

const PATH = '/storage/unlock';
const RETRY_MS = 2000;

const quiet = (/** @type {string} */ text) => h('p', { class: 'quiet' }, text);

/** Opens the web app once the node runs, whoever or whatever has unlocked it. */
async function enterWhenUp() {
  const up = await call('GET', '/session').then(() => true, (e) => !['storage_locked', 'unreachable', 'too_many_requests'].includes(e.code));
  if (up) location.replace('/');
  else setTimeout(enterWhenUp, RETRY_MS);
}
enterWhenUp();

/** @type {(show: Show, secret: {passphrase: string} | {words: string}) => Promise<void>} */
async function unlock(show, secret) {
  await call('POST', PATH, secret).catch((e) => {
    throw ['bad_password', 'bad_request'].includes(e.code) ? mend(say('unlock.wrong')) : e;
  });
  show(say('unlock.starting'), h('p', { role: 'status' }, say('working')));
}

/** @param {Show} show */
export function askPassphrase(show) {
  const input = h('input', { id: 'unlock-passphrase', type: 'password', autocomplete: 'off', maxlength: 1000 });
  show(say('unlock.title'),
    form('unlock', say('unlock.go'), [quiet(say('unlock.intro')), field(input.id, say('unlock.passphrase'), input)], () => unlock(show, { passphrase: input.value })),
    h('div', { class: 'door-more' }, away('unlock-recover', say('unlock.recover'), '#recover')));
}

/** @param {Show} show */
export async function askWords(show) {
  const { request } = await call('GET', PATH).catch(() => ({ request: '' }));
  const words = h('textarea', { id: 'unlock-words', rows: 4, autocapitalize: 'none', autocorrect: 'off', spellcheck: 'false', maxlength: 1000 });
  show(say('unlock.title'),
    form('unlock', say('unlock.go'), [field(words.id, say('unlock.words'), words)], () => unlock(show, { words: words.value })),
    request ? requestView(request) : null,
    h('div', { class: 'door-more' }, away('unlock-back', say('setup.back'), '#passphrase')));
}

/** @param {string} request */
function requestView(request) {
  const text = h('textarea', { class: 'door-link', id: 'unlock-request', rows: 4, readOnly: true, onfocus: () => text.select() });
  text.value = request;
  const label = h('span', say('unlock.copy'));
  const copy = () => {
    text.select(); // without a clipboard it is copied by hand
    navigator.clipboard?.writeText(request).then(() => replace(label, say('link.copied')), () => {});
  };
  return h('div', { class: 'door-more' }, field(text.id, say('unlock.request'), text), h('button', { type: 'button', class: 'button', onclick: copy }, label));
}
