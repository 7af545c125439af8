// The door: what a person sees who has no password here yet, or not any more.
// What stands behind the # says which screen; secrets there are read once and
// then taken out of the address. Nothing of it is sent by the browser itself.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { phoneChoice, rememberPhone } from '../lib/myphone.mjs';
import { chooseLanguage, say } from './words.mjs';
import { call } from './calls.mjs';
import { away, enter, field, form, mend, newPassword, screen } from './forms.mjs';
import { invitationForm } from './invitation.mjs';
import { changePassword, ending, hardened } from './remaining.mjs';

const root = document.getElementById('door');

/** Shows a screen and gives its first field to type in the keyboard. */
function show(...parts) {
  replace(root, screen(...parts));
  root.querySelector('#invitation-scan, #setup-scan, input:not([hidden]), textarea:not([readonly])')?.focus();
}

/** A code is typed; then whom it is for is shown, and a password is chosen. */
function askCode(code = '') {
  const input = h('input', { id: 'door-code', class: 'door-code', type: 'text', autocomplete: 'one-time-code', autocapitalize: 'characters', autocorrect: 'off', spellcheck: 'false', maxlength: 64, value: code });
  show(say('code.title'),
    form('door-form', say('code.next'), [h('p', { class: 'quiet' }, say('code.intro')), field('door-code', say('code.label'), input)], async () => {
      const text = input.value.trim();
      if (!text) {
        input.focus();
        throw mend(say('code.intro'));
      }
      askPassword(text, await call('POST', '/codes/check', { code: text }));
    }),
    h('div', { class: 'door-more' }, away('door-restore', say('restore.open'), '#restore'), away('door-login', say('login'), '/')));
}

function askPassword(code, about) {
  const password = newPassword(about.words);
  const agree = h('input', { type: 'checkbox', id: 'door-agree' });
  show(say('code.for', { name: about.name, network: about.network }),
    form('door-form', say('password.set'), [
      about.new_key ? h('div', { id: 'door-newkey' }, h('p', { class: 'notice' }, icon('warn'), h('span', say('code.newkey'))),
        h('label', { class: 'check', for: 'door-agree' }, agree, h('span', say('code.agree')))) : null,
      h('input', { type: 'text', autocomplete: 'username', value: about.name, hidden: true, readOnly: true }),
      ...password.fields, phoneChoice(),
    ], async () => {
      if (about.new_key && !agree.checked) throw mend(say('code.must_agree'));
      await call('POST', '/codes/redeem', { code, password: password.value(), new_key: about.new_key });
      await enter(password.value());
    }));
}

/** The words of a recovery sheet, and a new password. */
function askSheet() {
  const words = h('textarea', { id: 'door-sheet-words', rows: 5, autocapitalize: 'none', autocorrect: 'off', spellcheck: 'false', maxlength: 1000 });
  const password = newPassword('');
  show(say('restore.title'),
    form('door-form', say('password.set'), [h('p', { class: 'quiet' }, say('restore.intro')), field('door-sheet-words', say('restore.label'), words), ...password.fields, phoneChoice()], async () => {
      await call('POST', '/recovery/restore', { words: words.value, password: password.value() });
      await enter(password.value());
    }),
    h('div', { class: 'door-more' }, away('door-login', say('login'), '/')));
}

/** Whether a frame is a signed config: the first bit of its fourth byte (DEEPLINK.md). */
const isConfig = (frame) => /^(J5JDD|T1Ix[g-z0-9_-])/.test(frame);

/** A link was opened here. An invitation is accepted here, or copied to another machine. */
function showLink(frame) {
  if (!/^(OR[0-9]|J5JD|T1I)/.test(frame) || frame.length > 110000) {
    show(say('link.title'), h('p', { class: 'notice' }, icon('warn'), h('span', say('link.broken'))), h('div', { class: 'door-more' }, away('door-login', say('login'), '/')));
    return;
  }
  const link = `outrider://c/#${frame}`;
  const text = h('textarea', { class: 'door-link', id: 'door-link', rows: 4, readOnly: true, onfocus: () => text.select() });
  text.value = link;
  const copied = h('span', say('link.copy'));
  const copy = async () => {
    text.select();
    await navigator.clipboard?.writeText(link).then(() => replace(copied, say('link.copied')), () => {}); // else it is selected, to be copied by hand
  };
  const elsewhere = [text, h('div', { class: 'door-more' },
    h('button', { type: 'button', class: 'button', id: 'door-copy', onclick: copy }, copied),
    h('button', { type: 'button', class: 'button', id: 'door-open', onclick: () => location.assign(link) }, h('span', say('link.open'))))];
  show(say('invitation.title'), invitationForm(link), h('p', { class: 'quiet' }, say('link.machine')), elsewhere);
}

/** For who is logged in: another password, and a recovery sheet. */
async function showAccount(onlySheet) {
  const me = await call('GET', '/session').catch(() => null);
  if (!me) {
    show(say('account.title'), h('p', { class: 'notice' }, icon('key'), h('span', say('account.login_first'))), h('div', { class: 'door-more' }, away('door-login', say('login'), '/')));
    return;
  }
  const secret = (id) => h('input', { id, type: 'password', autocomplete: 'current-password', maxlength: 1000 });
  const old = secret('door-old');
  const password = newPassword('');
  const forced = await hardened();
  const endAll = h('input', { type: 'checkbox', id: 'door-end-all', checked: true, disabled: forced });
  const ends = h('ul', { id: 'door-ending', class: 'quiet' });
  const listEnding = async () => replace(ends, (await ending()).map((line) => h('li', line)));
  await listEnding();
  endAll.addEventListener('change', () => { ends.hidden = !endAll.checked; });
  const seen = h('input', { type: 'checkbox', id: 'door-end-sheet', checked: forced, disabled: forced });
  const outcome = h('span');
  const done = h('p', { class: 'notice', id: 'door-changed', role: 'status', hidden: true }, icon('key'), outcome);
  const own = secret('door-own');
  const sheet = h('div', { id: 'door-sheet' });
  show(say('account.title'),
    onlySheet ? null : form('door-form', say('account.change'), [h('h2', { class: 'door-noprint' }, say('account.change')), field('door-old', say('account.old'), old), ...password.fields,
      h('label', { class: 'check', for: 'door-end-all' }, endAll, h('span', say('account.end_all'))), ends,
      h('label', { class: 'check', for: 'door-end-sheet' }, seen, h('span', say('account.end_sheet'))), done], async () => {
      outcome.textContent = await changePassword({ old: old.value, password: password.value(), end_all: endAll.checked, end_sheet: seen.checked });
      if (me.phone) await rememberPhone(password.value()).catch(() => {}); // the change has ended that; the next login renews it too
      await listEnding();
      done.hidden = false;
    }),
    form('door-sheet-form', say('account.sheet_make'), [h('h2', say('account.sheet')), h('p', { class: 'quiet' }, say('account.sheet_intro')), field('door-own', say('account.old'), own)], async () => {
      const s = await call('POST', '/recovery', { password: own.value });
      own.value = '';
      replace(sheet, h('h2', say('account.sheet_of', { name: s.name, network: s.network })), h('p', { class: 'quiet' }, say('account.user_number'), ' ', h('span', { class: 'door-number' }, s.user_id)),
        h('ol', { class: 'door-sheet' }, String(s.words).split(' ').map((w) => h('li', w))),
        h('button', { type: 'button', class: 'button door-noprint', onclick: () => print() }, h('span', say('account.print'))));
    }),
    sheet, h('div', { class: 'door-more door-noprint' }, away('door-login', say('back'), '/')));
}

/** Chooses the screen by what stands behind the #, and takes secrets out of the address. */
function route() {
  const at = decodeURIComponent(location.hash.slice(1));
  if (new URLSearchParams(location.search).has('setup')) {
    history.replaceState(null, '', location.pathname + location.search);
    import('./setup.mjs').then((m) => m.askDeviceCode(show, at));
  } else if (new URLSearchParams(location.search).has('locked')) {
    import('./unlock.mjs').then((m) => (at === 'recover' ? m.askWords(show) : m.askPassphrase(show)));
  } else if (at === 'invitation') show(say('invitation.title'), invitationForm(''));
  else if (at === 'restore') askSheet();
  else if (at === 'sso') import('./sso.mjs').then((m) => m.signOn(show));
  else if (at === 'admin') import('./newadmin.mjs').then((m) => m.askRootPhrase(show));
  else if (at === 'config') import('./config.mjs').then((m) => m.askLink(show));
  else if (at === 'account' || at === 'sheet') showAccount(at === 'sheet');
  else if (at === '' || at === 'code') askCode();
  else {
    history.replaceState(null, '', location.pathname + location.search);
    const code = /^CODE-([0-9A-Z-]{1,64})$/i.exec(at);
    if (code) askCode(code[1].toUpperCase());
    else if (isConfig(at)) import('./config.mjs').then((m) => m.openLink(show, { link: at }));
    else showLink(at.replace(/\s/g, ''));
  }
}

await chooseLanguage();
addEventListener('hashchange', route);
route();
