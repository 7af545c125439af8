// @ts-check
// A photo's caption is the chat's draft, so it survives whatever a draft survives. It is sent
// as a reply to the photo, which earlier releases, TAK clients, search and the archive all handle.
import { newKey } from '../lib/api.mjs';
import { h } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import { blankDraft, changed, draftFor } from '../model.mjs';

/** @param {string} to */
export function captionField(to) {
  const field = h('textarea', { id: 'photo-caption', class: 'compose-input', rows: 2, dir: 'auto', value: draftFor(to).text, placeholder: t('photo.caption'), 'aria-label': t('photo.caption') });
  field.addEventListener('input', () => {
    draftFor(to).text = field.value;
    changed('drafts');
  });
  return field;
}

/** Empties the draft and returns it as a caption, if it has text. @param {string} to */
export function takeCaption(to) {
  const { text, more } = draftFor(to);
  if (!text.trim()) return undefined;
  Object.assign(draftFor(to), blankDraft());
  changed('drafts');
  return { id: newKey(), text, options: Object.fromEntries(Object.entries(more ?? {}).filter(([, value]) => value)) };
}
