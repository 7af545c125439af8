// @ts-check
// Making a group or a room.
import { h, replace } from '../lib/dom.mjs';
import * as api from '../lib/api.mjs';
import { t } from '../lib/i18n.mjs';
import { soon, state } from '../model.mjs';
import { choice, dialog } from '../ui/parts.mjs';
import { form, peopleField, settingsFields } from './fields.mjs';

export function createDialog() {
  const { body, close } = dialog(t('chats.new_group'), { cls: 'sheet' });
  const settings = settingsFields({});
  const people = peopleField([/** @type {{id?: string}} */ (state.me ?? {}).id ?? '']);
  const what = h('p', { class: 'quiet' });
  const pick = (/** @type {string} */ kind) => {
    settings.rules.hidden = kind === 'group';
    replace(what, t(`room.${kind}.what`));
  };
  const kinds = choice(t('room.kind'), 'room-kind', [{ value: 'group', label: t('room.group') }, { value: 'room', label: t('room.room') }], 'group', pick);
  const once = api.newKey();
  const create = async () => {
    const room = await api.rooms('POST', '', '', { ...settings.read(), group: settings.rules.hidden, ...people.read() }, once);
    soon('conversations');
    close();
    location.hash = `#/chats/c/${encodeURIComponent(room.conversation)}`;
  };
  pick('group');
  replace(body, form([kinds, what, settings.el, people.el], t('room.create'), create));
}
