// @ts-check
// The line under an outgoing FLASH or IMMEDIATE message that names the recipients who are not known
// to have opened it.
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { state } from '../model.mjs';
import { nameText, precedenceOf } from '../ui/parts.mjs';

const MAX_NAMES = 6; // the message's details list everyone

/** @param {Record<string, any>} m a message */
export function unopened(m) {
  if (!m.outgoing || !['FLASH', 'IMMEDIATE'].includes(precedenceOf(m)) || m.state === 'recalled' || m.acks?.length) return null;
  /** @type {{id: string, state: string}[]} */
  const readers = m.readers ?? [{ ...m.to, state: m.state }];
  const names = readers.filter((r) => r.state !== 'read' && r.id !== state.me?.id).map(nameText);
  if (names.length === 0) return null;
  const list = names.slice(0, MAX_NAMES).join(', ');
  const words = state.policy?.switches?.no_read_receipts && !m.burn_s ? t('unopened.unknown')
    : names.length > MAX_NAMES ? t('unopened.many', { names: list, n: names.length - MAX_NAMES }) : t('unopened.by', { names: list });
  return h('p', { class: 'unopened' }, icon('eye'), h('span', words));
}
