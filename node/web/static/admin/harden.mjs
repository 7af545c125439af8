// @ts-check
// The cards for hardening the network and for changing the admin password.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { get, mayAll, signed } from './calls.mjs';
import { act, actions, button, card, confirm, done, field, form, line, live, mend, notice, points, proofForm, quiet, sheet } from './parts.mjs';

const MIN_PASSWORD = 12;

const rules = () => points([t('admin.harden.expiry'), t('admin.harden.password'), t('admin.harden.tokens'), t('admin.harden.trackers'), t('admin.harden.erase')]);

const harden = () => confirm(t('admin.harden'), [rules()],
  () => act('/configs', { group: 'default', settings: { hardened: 'on' }, push: true }).then(() => t('admin.sent')));

async function load() {
  /** @type {{configs?: {group: string, settings?: Record<string, string>}[]}} */
  const { configs } = await get('/policy');
  return { hardened: Boolean(configs?.some((c) => c.group === 'default' && c.settings?.hardened)) };
}

export const hardenCard = () => live(load, ({ hardened }) => card(t('admin.switch.hardened'), hardened
  ? [h('p', { class: 'strong', id: 'hardened' }, t('admin.harden.on')), rules()]
  : [notice(t('admin.harden.advice')), mayAll() ? actions(button(t('admin.harden'), harden, { id: 'harden', kind: 'primary', sign: 'shield' })) : null])).el;

function changePassword() {
  const dialog = sheet(t('admin.password.change'));
  const [password, again] = ['new-password', 'new-password-again'].map((id) => line(id, { type: 'password', autocomplete: 'new-password', maxlength: 1000 }));
  dialog.show(form('choose', t('admin.next'), [field(t('admin.password.new'), password), field(t('admin.password.again'), again)], () => {
    if (password.value !== again.value || [...password.value].length < MIN_PASSWORD) throw mend(t('admin.password.differ'));
    dialog.show(quiet(t('admin.password.current')), proofForm('change', t('admin.password.change'),
      (proof) => signed('/admin/password', { password: password.value }, proof).then(() => done(t('admin.act.admin_password')))));
  }));
}

export const passwordCard = () => card(t('admin.password'), quiet(t('admin.password.about')),
  actions(button(t('admin.password.change'), changePassword, { id: 'password-change', sign: 'key' })));
