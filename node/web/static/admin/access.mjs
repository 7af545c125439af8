// @ts-check
// The admin page's Access screen: two-factor authentication (2FA), addresses that are locked out
// after failed logins, admin tokens, and the page's theme and language.
import { h } from '../lib/dom.mjs';
import { LANGUAGES, currentLanguage, fullTime, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { get, session, signed } from './calls.mjs';
import { hardenCard, passwordCard } from './harden.mjs';
import { copyKey, printKey, qr } from './paper.mjs';
import { act, actions, button, card, chip, choice, confirm, done, field, form, line, live, mend, named, notice, proofForm, quiet, screen, sheet } from './parts.mjs';

/** @type {(s: import('./parts.mjs').Sheet, codes: string[]) => void} */
function showBackupCodes(dialog, codes) {
  const list = () => h('ul', { class: 'columns codes secret' }, codes.map((c) => h('li', c)));
  dialog.show(notice(t('admin.second.paper')), list(), actions(
    printKey(dialog, [h('article', h('h2', `Outrider: ${label(session.network)}`), h('p', t('admin.second.paper')), list())]),
    button(t('admin.second.noted'), () => done(t('admin.second.on')), { id: 'paper-noted' })));
}

function setUpTwoFactor() {
  const dialog = sheet(t('admin.second'));
  dialog.show(quiet(t('error.type_password')), proofForm('begin', t('admin.next'), async (proof) => {
    const { secret, link } = await signed('/admin/second/begin', {}, proof);
    const code = line('second-code', { inputmode: 'numeric', autocomplete: 'one-time-code', class: 'code', maxlength: 16 });
    dialog.show(h('p', t('admin.second.scan')), h('div', { class: 'small-code' }, await qr(link)), h('p', { class: 'secret', id: 'second-secret' }, secret.replace(/(.{4})(?!$)/g, '$1 ')),
      form('second', t('admin.second.confirm'), [field(t('admin.code'), code)],
        async () => showBackupCodes(dialog, (await act('/admin/second/confirm', { code: code.value, time: new Date().toISOString() })).paper)));
  }));
}

const turnOffTwoFactor = () => sheet(t('admin.second.end')).show(quiet(t('error.type_password')),
  proofForm('end', t('admin.second.end'), (proof) => signed('/admin/second/end', {}, proof).then(() => done(t('admin.second.off')))));

/** @param {{ on: boolean, paper_left: number, paper_only?: boolean }} status */
const twoFactorCard = (status) => card(t('admin.second'),
  h('p', { class: 'strong', id: 'second-state' }, status.on ? [t('admin.second.on'), ' ', t('admin.second.left', { n: status.paper_left })] : t('admin.second.off')),
  status.paper_only ? notice(t('error.paper_only')) : null, quiet(t('admin.second.about')),
  actions(button(t(status.on ? 'admin.second.anew' : 'admin.second.begin'), setUpTwoFactor, { id: 'second-begin', kind: status.on ? '' : 'primary', sign: 'shield' }),
    status.on ? button(t('admin.second.end'), turnOffTwoFactor, { id: 'second-end', kind: 'danger' }) : null));

/** @param {{ locks: { from: string, attempts: number, locked: boolean }[] }} all */
const lockoutsCard = ({ locks: list }) => card(t('admin.locks'), quiet(t('admin.locks.about')), list.length === 0 ? h('p', t('admin.locks.none')) : [
  h('ul', { class: 'lines', id: 'locks' }, list.map((l) => h('li', h('span', h('span', { class: 'strong' }, label(l.from)), ' ', t('admin.locks.wrong', { n: l.attempts })), l.locked ? chip(t('admin.locks.locked'), 'bad') : null))),
  form('unlock', t('admin.locks.end'), [], () => act('/admin/locks/end').then(() => done(t('admin.done'))), '')]);

function newToken() {
  const dialog = sheet(t('admin.token.new'));
  const name = line('token-label', { maxlength: 64 });
  dialog.show(form('token', t('admin.token.new'), [field(t('admin.name'), name)], async () => {
    if (!name.value.trim()) throw mend(t('admin.name.missing'));
    const { token } = await act('/admin/tokens', { label: name.value.trim() });
    dialog.show(h('p', { class: 'secret', id: 'token-text' }, token), notice(t('admin.token.once')), actions(copyKey(t('admin.copy'), token)));
  }));
}

/** @param {{ tokens: { label: string, made: string, scope?: string, expires?: string }[] }} all */
const tokensCard = (all) => card(t('admin.tokens'), quiet(t('admin.tokens.about')),
  all.tokens.length ? h('ul', { class: 'lines', id: 'tokens' }, all.tokens.map((k, i) => h('li', h('span', { id: `token-${i}` }, h('span', { class: 'strong' }, named(k.label)), k.scope ? ` (${k.scope}) ` : ' ', h('span', { class: 'quiet' }, k.expires ? t('admin.token.expires', { when: fullTime(k.expires) }) : fullTime(k.made))),
    button(t('admin.revoke'), () => confirm(t('admin.revoke'), [h('p', named(k.label))], () => act('/admin/tokens/revoke', { label: k.label }).then(() => t('admin.done'))), { id: `token-end-${i}`, kind: 'danger', 'aria-describedby': `token-${i}` })))) : null,
  actions(button(t('admin.token.new'), newToken, { id: 'token-new', sign: 'plus' })));

function appearanceCard() {
  const theme = choice('theme', t('admin.looks.theme'), ['auto', 'day', 'night', 'red'].map((v) => [v, t(`admin.looks.theme.${v}`)]), document.documentElement.dataset.themeChoice);
  const language = choice('language', t('admin.looks.language'), LANGUAGES.map((l) => [l.code, l.name]), currentLanguage());
  theme.el.addEventListener('change', () => dispatchEvent(new CustomEvent('outrider:theme', { detail: theme.value() })));
  language.el.addEventListener('change', () => { location.search = `?lang=${language.value()}`; });
  return card(t('admin.looks'), theme.el, language.el);
}

export const accessScreen = () => screen(t('admin.nav.access'), live(() => get('/admin/second'), twoFactorCard).el, hardenCard(), passwordCard(),
  live(() => get('/admin/locks'), lockoutsCard).el, live(() => get('/admin/tokens'), tokensCard).el, appearanceCard());
