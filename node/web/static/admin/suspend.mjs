// @ts-check
// Suspending and resuming people, singly or from a list.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { rehearse } from './calls.mjs';
import { readList } from './invite.mjs';
import { howRead } from './lists.mjs';
import { act, button, chooser, confirm, named, points, sheet } from './parts.mjs';
import { archiveWarnings } from './successor.mjs';

const suspend = () => ({ id: 'suspend', title: t('admin.suspend'), about: t('admin.suspend.about') });
const resume = () => ({ id: 'resume', title: t('admin.resume'), about: t('admin.resume.about') });

/** @type {(order: ReturnType<typeof suspend>, names: string[], shown: string[], note?: unknown) => Promise<void>} */
const ask = async (order, names, shown, note) => confirm(order.title, [h('p', order.about), points(shown.map(named)), note, order.id === 'suspend' ? await archiveWarnings(shown) : null],
  () => act(`/admin/${order.id}`, { names }).then(() => t('admin.sent')));

/** Resume is always offered: only the user's node knows of a lockout. @param {{ user_id: string, name: string, suspended?: boolean }} p */
export const suspendButtons = (p) => (p.suspended ? [resume()] : [suspend(), resume()]).map((order) => button(order.title, () => ask(order, [p.user_id], [p.name]), { id: order.id }));

export function suspendList() {
  sheet(t('admin.suspend.list')).show(...[suspend(), resume()].map((order) => [h('p', order.about), chooser(`${order.id}-file`, order.title, async ([file]) => {
    const list = await readList(file);
    const names = list.map((r) => r.name);
    await ask(order, names, (await rehearse(`/admin/${order.id}`, { names })).names, howRead(list));
  })]));
}
