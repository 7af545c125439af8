// @ts-check
// Revoking a lost node or one device, after a preview of the consequences.
import { h } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { get, rehearse } from './calls.mjs';
import { act, confirm, english, form, live, named, points, quiet, sheet } from './parts.mjs';
import { archiveWarnings } from './successor.mjs';

/** @typedef {{ node?: string, users?: string[], devices?: string[], keep_user?: boolean }} Loss */
/** @typedef {{ node?: string, names: string[], devices: string[], consequences: { code: string, text: string }[] }} Report */

const PATH = '/admin/lost';

/** @param {Report} r */
async function consequences(r) {
  const warnings = r.consequences.some((c) => c.code === 'archive') ? await archiveWarnings(r.names) : [];
  return [warnings, points(r.consequences.filter((c) => c.code !== 'archive' || !warnings.length).map((c) => english(c.text)))];
}

/** What would follow from a revocation. It is null on an error, which the revocation itself reports. */
export const preview = (/** @type {Loss} */ loss) => rehearse(PATH, loss).then(consequences, () => null);

/** A button that previews a loss and then asks. @type {(id: string, text: string, loss: Loss, about?: unknown[]) => HTMLElement} */
export const lossForm = (id, text, loss, about = []) => form(id, text, about, async () => {
  /** @type {Report} */
  const r = await rehearse(PATH, loss);
  const all = [...r.node ? [[t('admin.node'), ' ', named(r.node)]] : [], ...r.names.map(named), ...r.devices];
  confirm(t('admin.revoke'), [h('p', t('admin.revoke.these', { n: all.length })), points(all), await consequences(r)],
    () => act(PATH, loss).then(() => t('admin.sent')), true);
}, 'danger');

/** @param {string} user id */
export function showDevices(user) {
  sheet(t('admin.devices')).show(quiet(t('admin.devices.about')), live(
    async () => (await get(`/accounts/${user}/credentials`)).credentials.filter((/** @type {{ kind: string }} */ c) => c.kind === 'device'),
    (/** @type {{ id: string, expires: string }[]} */ devices) => devices.map((d) => lossForm(`device-${d.id}`, t('admin.revoke'), { devices: [d.id] },
      [h('p', h('code', d.id), ' ', t('admin.devices.until', { time: fullTime(d.expires) }))]))).el);
}
