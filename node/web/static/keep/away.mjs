// @ts-check
// Opens the phone's store while the node does not answer.
import { session } from '../lib/api.mjs';
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { passwordForm } from '../watch/forms.mjs';
import { duty } from '../watch/load.mjs';
import { prepare } from './looks.mjs';
import { openStored } from './mirror.mjs';
import * as phone from './phone.mjs';

const ASK_MS = 15000;

/** Notices a sign-out, and a node that goes away, also where a locked page has no alerts to ask for. @param {Element} card */
function askWhileShown(card) {
  const timer = setInterval(() => {
    if (!card.isConnected) clearInterval(timer);
    else if (!duty.user) session().catch(() => {}); // app.mjs sees the outcome of every request
  }, ASK_MS);
}

/**
 * Adds the way into the store to a card, if there is a store. The style sheet hides it while the node answers.
 * @param {Element} card
 * @param {(copy: import('./mirror.mjs').Copy) => void} show
 * @param {boolean} atOnce a store without a passphrase opens without a tap
 */
export async function offerStored(card, show, atOnce) {
  const [found] = await Promise.all([phone.stored(), prepare()]);
  if (!found || !card.isConnected) return;
  const open = (passphrase = '') => openStored(passphrase, () => card.isConnected).then((copy) => copy && show(copy));
  if (!found.sealed && atOnce) {
    await open();
    return;
  }
  if (!atOnce) askWhileShown(card);
  const way = found.sealed ? passwordForm('offline', t('keep.away.open'), open, { name: t('keep.passphrase'), autocomplete: 'off' })
    : h('button', { type: 'button', class: 'button primary wide', id: 'offline-submit', onclick: () => open() }, t('keep.away.open'));
  card.querySelector('.brand')?.after(h('div', { id: 'offline' }, h('p', { class: 'away-kept' }, icon('lock'), h('span', t('keep.away.copy'))), way));
}
