// @ts-check
// Accepting an invitation: scan it, type its password, choose one's own.
import { h } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { phoneChoice } from '../lib/myphone.mjs';
import { call } from './calls.mjs';
import { away, enter, field, form, mend, newPassword } from './forms.mjs';
import { say } from './words.mjs';

const LINK = /\/c\/#(J5JD|T1I)/;

/** @type {(cause: unknown) => string} */
export const codeOf = (cause) => String(/** @type {{code?: string}} */ (cause).code);

/** A field that the keyboard does not correct. @type {(id: string, more?: object) => HTMLInputElement} */
export const verbatim = (id, more) => h('input', { id, type: 'text', autocomplete: 'off', autocapitalize: 'none', autocorrect: 'off', spellcheck: 'false', maxlength: 1000, ...more });

/**
 * The fields of an invitation. submit passes their values to send, and asks for more if the node needs it.
 * @param {string} link empty if it is still to be scanned
 */
export function invitationFields(link) {
  const text = verbatim('invitation-link', { value: link, maxlength: 110000 });
  const words = verbatim('invitation-password');
  const name = verbatim('invitation-name', { maxlength: 64 });
  const agree = h('input', { type: 'checkbox', id: 'door-agree' });
  const team = h('div', { hidden: true }, field(name.id, say('invitation.name'), name));
  const newKey = h('div', { id: 'door-newkey', hidden: true }, h('p', { class: 'notice' }, icon('warn'), h('span', say('code.newkey'))),
    h('label', { class: 'check', for: agree.id }, agree, h('span', say('code.agree'))));
  const password = newPassword('');
  const scan = async () => {
    const found = await (await import('../qr/scan.mjs')).scan(LINK);
    text.value = found || text.value;
    (found ? words : text).focus();
  };
  const source = [h('button', { type: 'button', class: 'button wide', id: 'invitation-scan', onclick: scan }, icon('qr'), h('span', say('invitation.scan'))),
    field(text.id, say('invitation.link'), text)];
  const check = () => {
    if (!text.value.trim() || !words.value.trim()) throw mend(say('invitation.missing'));
  };
  /** @param {(values: {password: string}) => Promise<void>} send */
  const submit = async (send) => {
    check();
    const values = { link: text.value, link_password: words.value, name: name.value, password: password.value(), ...(agree.checked ? { new_key: true } : {}) };
    await send(values).catch((cause) => {
      team.hidden &&= codeOf(cause) !== 'invitation_team';
      newKey.hidden &&= codeOf(cause) !== 'new_key';
      throw cause;
    });
  };
  return { invitation: [link ? null : source, field(words.id, say('invitation.password'), words)], account: [...password.fields, phoneChoice(), team, newKey], check, submit };
}

/** The form that creates the invited person's account on this node, and logs in. @param {string} link */
export function invitationForm(link) {
  const { invitation, account, submit } = invitationFields(link);
  return [
    form('door-form', say('password.set'), [h('p', { class: 'quiet' }, say('invitation.intro', { host: location.hostname })), invitation, account], () => submit(async (values) => {
      await call('POST', '/invitations/accept', values);
      await enter(values.password);
    })),
    h('div', { class: 'door-more' }, away('door-have-code', say('link.have_code'), '#code'), away('door-login', say('login'), '/')),
  ];
}
