// @ts-check
// Approves a member's request to name a new owner for a room.
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { call } from './calls.mjs';
import { copyKey, qr } from './paper.mjs';
import { act, actions, facts, field, form, line, sheet } from './parts.mjs';

export function showPetition() {
  const dialog = sheet(t('admin.petition'));
  const input = line('petition-link', { maxlength: 8000 });
  dialog.show(form('petition', t('admin.next'), [field(t('admin.petition.link'), input)], async () => {
    const request = { link: input.value.trim() };
    const { title, owner } = await call('POST', '/petitions/read', request);
    const effect = [h('p', t('admin.petition.effect', { name: label(owner.name), room: label(title) })), facts([[t('admin.id'), h('code', owner.user_id)]])];
    dialog.show(form('petition-sign', t('admin.petition'), effect, async () => {
      const { link } = await act('/petitions/sign', request);
      dialog.show(h('p', t('admin.petition.answer')), await qr(link), h('p', { class: 'paper-link', id: 'petition-answer' }, link), actions(copyKey(t('admin.link.copy'), link)));
    }));
  }));
}
