// @ts-check
// The setup page's question of who holds the storage key.
import { h } from '../lib/dom.mjs';
import { MIN_PASSWORD, field, mend } from './forms.mjs';
import { verbatim } from './invitation.mjs';
import { say } from './words.mjs';

/**
 * Returns the fields, and a function for the chosen passphrase, which is empty if the node is to start by itself.
 * @type {(canLock: boolean) => { fields: unknown, passphrase: () => string }}
 */
export function storageChoice(canLock) {
  const [first, again] = ['setup-storage', 'setup-storage-again'].map((id) => verbatim(id, { type: 'password' }));
  const typing = h('div', { hidden: true }, field(first.id, say('unlock.passphrase'), first), field(again.id, say('setup.storage.again'), again));
  const holder = (/** @type {string} */ name) => h('label', { class: 'check' },
    h('input', { type: 'radio', name: 'setup-holder', id: `setup-holder-${name}`, checked: name === 'nobody', onchange: () => { typing.hidden = name === 'nobody'; } }),
    h('span', say(`setup.storage.by.${name}`)));
  const passphrase = () => {
    if (typing.hidden) return '';
    if ([...first.value].length < MIN_PASSWORD || first.value !== again.value) throw mend(say('setup.storage.rule'));
    return first.value;
  };
  return { fields: canLock && h('fieldset', { class: 'setup-holder' }, h('legend', say('setup.storage')), holder('nobody'), holder('passphrase'), typing), passphrase };
}
