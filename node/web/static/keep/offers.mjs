// @ts-check
// What a phone is offered below its list of chats, one at a time: the recovery sheet, and the
// passphrase of its store. A visitor is told when the visit ends.
import * as api from '../lib/api.mjs';
import { h, replace } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { recall, retain } from '../lib/local.mjs';
import { rememberPhone } from '../lib/myphone.mjs';
import { changed, on, state } from '../model.mjs';
import { dialog, errorText } from '../ui/parts.mjs';
import { slots } from '../ui/slots.mjs';
import { passwordForm } from '../watch/forms.mjs';
import { mirror, synchronise } from './mirror.mjs';
import * as phone from './phone.mjs';

const SHEET_DECLINED = 'outrider.sheet'; // holds the user's id

const blank = () => ({
  /** Why the node has not remembered this phone. @type {unknown} */ refusal: null,
  passphrase: false,
  sheet: false,
  visitEnds: '',
});
let open = blank();

/**
 * Begins the offers of a login or a page load.
 * @param {string} user
 * @param {{code?: string} | null} refusal of the choice "This is my phone"
 */
export async function offer(user, refusal) {
  const mine = { refusal: refusal?.code === 'policy' ? null : refusal, passphrase: true, sheet: false, visitEnds: '' };
  open = mine;
  changed('offers');
  const get = (/** @type {string} */ path) => api.call('GET', path, { quiet: true, user }).catch(() => null);
  mine.visitEnds = (await get('/linking'))?.visit_ends ?? '';
  const answer = !mine.visitEnds && recall(SHEET_DECLINED) !== user && await get('/credentials');
  mine.sheet = Boolean(answer) && !answer.credentials?.some((/** @type {{kind: string}} */ c) => c.kind === 'recovery');
  changed('offers');
}

function askPassphrase() {
  const { body, close } = dialog(t('keep.passphrase'));
  const input = h('input', { id: 'store-passphrase', type: 'password', autocomplete: 'off', maxlength: 1000, 'aria-describedby': 'passphrase-hint' });
  const more = h('div', { class: 'field' }, h('label', { for: input.id }, t('keep.passphrase')), input,
    h('p', { class: 'quiet', id: 'passphrase-hint' }, t('keep.passphrase.rule', { count: phone.MIN_PASSPHRASE })));
  replace(body, passwordForm('store', t('keep.passphrase.set'), async (password) => {
    if (!phone.suitable(input.value, password)) throw new api.ApiError(400, 'weak_passphrase');
    await rememberPhone(password); // proves that it is the password which the passphrase differs from
    await phone.choose(input.value);
    await synchronise();
    close();
  }, { more }));
}

/** @type {(id: string, words: string, accept: Element | null, decline: () => void) => Element} */
function card(id, words, accept, decline) {
  const onclick = () => {
    decline();
    changed('offers');
  };
  return h('div', { class: 'notice offer', id }, h('p', words),
    h('div', { class: 'actions' }, accept, h('button', { type: 'button', class: 'button quiet', id: `${id}-later`, onclick }, t(accept ? 'keep.offer.later' : 'close'))));
}

slots.offer = () => {
  if (open.refusal) return card('offer-refused', t('keep.offer.refused', { reason: errorText(open.refusal) }), null, () => { open.refusal = null; });
  if (open.visitEnds) return card('offer-visit', t('keep.offer.visit', { time: fullTime(open.visitEnds) }), null, () => { open.visitEnds = ''; });
  if (open.sheet) {
    return card('offer-sheet', t('keep.offer.sheet'), h('a', { class: 'button', id: 'offer-sheet-open', href: `/c/${location.search}#sheet` }, t('keep.offer.sheet.open')), () => {
      open.sheet = false;
      retain(SHEET_DECLINED, state.me?.id ?? '');
    });
  }
  if (!open.passphrase || mirror.onDisk || mirror.session?.store !== 'passphrase' || !isSecureContext) return null;
  const accept = h('button', { type: 'button', class: 'button', id: 'offer-passphrase-open', onclick: askPassphrase }, t('keep.passphrase.set'));
  return card('offer-passphrase', t('keep.offer.passphrase'), accept, () => { open.passphrase = false; });
};

on('mirror', () => changed('offers'));
on('forgotten', () => { open = blank(); });
