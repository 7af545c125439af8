// @ts-check
// The composer in the chat with a TAK gateway: a warning, and the choice of a person at the server.
import { addressees } from '../keep/addressee.mjs';
import { call } from '../lib/api.mjs';
import { personIn } from '../lib/conversation.mjs';
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { on } from '../model.mjs';
import { setting } from './setting.mjs';

const REFRESH_MS = 5000;

/** Shows the warning and the contacts while the policy names the other user as a gateway. Returns a cleanup function. */
export function gateway(/** @type {import('../ui/composer.mjs').Composer} */ composer) {
  /** @type {HTMLSelectElement} */
  const select = h('select', { id: 'gateway-to', 'aria-label': t('rules.gateway.to'), onchange: () => addressees.set(composer.to, select.value) });
  const el = h('div', { class: 'gateway', id: 'compose-gateway' }, h('p', { class: 'notice archived', role: 'status' }, icon('warn'), h('span', t('rules.gateway'))), select);
  let shown = '';
  let timer = 0;
  const paint = (/** @type {string[]} */ callsigns) => {
    const chosen = addressees.get(composer.to) ?? '';
    const all = [...new Set(['', ...callsigns, chosen])];
    if (shown === JSON.stringify(all)) return;
    shown = JSON.stringify(all);
    replace(select, all.map((value) => h('option', { value }, value || t('rules.gateway.to'))));
    select.value = chosen;
  };
  const load = () => call('GET', '/atak/contacts', /** @type {any} */ ({ quiet: true }))
    .then((/** @type {{contacts: {callsign: string}[]}} */ list) => paint(list.contacts.map((c) => c.callsign)), () => {}); // the timer retries
  const remove = () => {
    clearInterval(timer);
    timer = 0;
    el.remove();
    addressees.delete(composer.to);
  };
  const follow = () => {
    const user = personIn(composer.to);
    if (!user || !setting('tak-gateway').value.split(',').includes(user)) {
      remove();
    } else if (!timer) {
      timer = setInterval(load, REFRESH_MS);
      composer.el.prepend(el);
      paint([]);
      load();
    }
  };
  const stop = on('policy', follow);
  follow();
  return () => {
    stop();
    remove();
  };
}
