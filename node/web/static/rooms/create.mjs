// @ts-check
// The dialog that creates a group or room, or joins one by invite link.
import { h, replace } from '../lib/dom.mjs';
import * as api from '../lib/api.mjs';
import { t } from '../lib/i18n.mjs';
import { soon, state } from '../model.mjs';
import { button, choice, dialog } from '../ui/parts.mjs';
import { form, peopleField, settingsFields } from './fields.mjs';
import { linkField } from './links.mjs';

export function createDialog() {
  const { body, close } = dialog(t('chats.new_group'));
  const settings = settingsFields({});
  const people = peopleField([/** @type {{id?: string}} */ (state.me ?? {}).id ?? '']);
  const description = h('p', { class: 'quiet' });
  const selectKind = (/** @type {string} */ kind) => {
    settings.rules.hidden = kind === 'group';
    replace(description, t(`room.${kind}.what`));
  };
  const kinds = choice(t('room.kind'), 'room-kind', [{ value: 'group', label: t('room.group') }, { value: 'room', label: t('room.room') }], 'group', selectKind);
  const idempotencyKey = api.newKey();
  const openRoom = (/** @type {import('./rooms.mjs').Room} */ room) => {
    soon('conversations');
    close();
    location.hash = `#/chats/c/${encodeURIComponent(room.conversation)}`;
  };
  const create = async () => openRoom(await api.rooms('POST', '', '', { ...settings.read(), group: settings.rules.hidden, ...people.read() }, idempotencyKey));
  const join = () => {
    const link = linkField(t('room.link'));
    replace(body, form([h('p', { class: 'quiet' }, t('room.join.what')), link.el], t('room.join.ask'), async () => openRoom(await link.give('join'))));
    body.querySelector('textarea')?.focus();
  };
  selectKind('group');
  replace(body, form([kinds, description, settings.el, people.el], t('room.create'), create, button(t('room.join'), join)));
}
