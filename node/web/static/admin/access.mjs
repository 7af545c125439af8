// @ts-check
// The ways to the admin's key: second factor, locked addresses, tokens. And how this page looks.
import { h } from '../lib/dom.mjs';
import { LANGUAGES, currentLanguage, fullTime, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { get, session, signed } from './calls.mjs';
import { copyKey, printKey, qr } from './paper.mjs';
import { act, actions, button, card, chip, choice, confirm, done, field, form, line, live, mend, named, notice, proofForm, quiet, screen, sheet } from './parts.mjs';

/** @type {(s: import('./parts.mjs').Sheet, codes: string[]) => void} */
function showPaper(s, codes) {
  const list = () => h('ul', { class: 'columns codes secret' }, codes.map((c) => h('li', c)));
  s.show(notice(t('admin.second.paper')), list(), actions(
    printKey(s, [h('article', h('h2', `Outrider: ${label(session.network)}`), h('p', t('admin.second.paper')), list())]),
    button(t('admin.second.noted'), () => done(t('admin.second.on')), { id: 'paper-noted' })));
}

function setUp() {
  const s = sheet(t('admin.second'));
  s.show(quiet(t('error.type_password')), proofForm('begin', t('admin.next'), async (proof) => {
    const { secret, link } = await signed('/admin/second/begin', {}, proof);
    const code = line('second-code', { inputmode: 'numeric', autocomplete: 'one-time-code', class: 'code', maxlength: 16 });
    s.show(h('p', t('admin.second.scan')), h('div', { class: 'small-code' }, await qr(link)), h('p', { class: 'secret', id: 'second-secret' }, secret.replace(/(.{4})(?!$)/g, '$1 ')),
      form('second', t('admin.second.confirm'), [field(t('admin.code'), code)],
        async () => showPaper(s, (await act('/admin/second/confirm', { code: code.value, time: new Date().toISOString() })).paper)));
  }));
}

const turnOff = () => sheet(t('admin.second.end')).show(quiet(t('error.type_password')),
  proofForm('end', t('admin.second.end'), (proof) => signed('/admin/second/end', {}, proof).then(() => done(t('admin.second.off')))));

/** @param {{ on: boolean, paper_left: number, paper_only?: boolean }} s */
const second = (s) => card(t('admin.second'),
  h('p', { class: 'strong', id: 'second-state' }, s.on ? [t('admin.second.on'), ' ', t('admin.second.left', { n: s.paper_left })] : t('admin.second.off')),
  s.paper_only ? notice(t('error.paper_only')) : null, quiet(t('admin.second.about')),
  actions(button(t(s.on ? 'admin.second.anew' : 'admin.second.begin'), setUp, { id: 'second-begin', kind: s.on ? '' : 'primary', sign: 'shield' }),
    s.on ? button(t('admin.second.end'), turnOff, { id: 'second-end', kind: 'danger' }) : null));

/** @param {{ locks: { from: string, attempts: number, locked: boolean }[] }} all */
const locks = ({ locks: list }) => card(t('admin.locks'), quiet(t('admin.locks.about')), list.length === 0 ? h('p', t('admin.locks.none')) : [
  h('ul', { class: 'lines', id: 'locks' }, list.map((l) => h('li', h('span', h('span', { class: 'strong' }, label(l.from)), ' ', t('admin.locks.wrong', { n: l.attempts })), l.locked ? chip(t('admin.locks.locked'), 'bad') : null))),
  form('unlock', t('admin.locks.end'), [], () => act('/admin/locks/end').then(() => done(t('admin.done'))), '')]);

function newToken() {
  const s = sheet(t('admin.token.new'));
  const name = line('token-label', { maxlength: 64 });
  s.show(form('token', t('admin.token.new'), [field(t('admin.name'), name)], async () => {
    if (!name.value.trim()) throw mend(t('admin.name.missing'));
    const { token } = await act('/admin/tokens', { label: name.value.trim() });
    s.show(h('p', { class: 'secret', id: 'token-text' }, token), notice(t('admin.token.once')), actions(copyKey(t('admin.copy'), token)));
  }));
}

/** @param {{ tokens: { label: string, made: string, scope?: string }[] }} all */
const tokens = (all) => card(t('admin.tokens'), quiet(t('admin.tokens.about')),
  all.tokens.length ? h('ul', { class: 'lines', id: 'tokens' }, all.tokens.map((k, i) => h('li', h('span', { id: `token-${i}` }, h('span', { class: 'strong' }, named(k.label)), k.scope ? ` (${k.scope}) ` : ' ', h('span', { class: 'quiet' }, fullTime(k.made))),
    button(t('admin.revoke'), () => confirm(t('admin.revoke'), [h('p', named(k.label))], () => act('/admin/tokens/revoke', { label: k.label }).then(() => t('admin.done'))), { id: `token-end-${i}`, kind: 'danger', 'aria-describedby': `token-${i}` })))) : null,
  actions(button(t('admin.token.new'), newToken, { id: 'token-new', sign: 'plus' })));

function looks() {
  const theme = choice('theme', t('admin.looks.theme'), ['auto', 'day', 'night', 'red'].map((v) => [v, t(`admin.looks.theme.${v}`)]), document.documentElement.dataset.themeChoice);
  const language = choice('language', t('admin.looks.language'), LANGUAGES.map((l) => [l.code, l.name]), currentLanguage());
  theme.el.addEventListener('change', () => dispatchEvent(new CustomEvent('outrider:theme', { detail: theme.value() })));
  language.el.addEventListener('change', () => { location.search = `?lang=${language.value()}`; });
  return card(t('admin.looks'), theme.el, language.el);
}

export const accessScreen = () => screen(t('admin.nav.access'), live(() => get('/admin/second'), second).el, live(() => get('/admin/locks'), locks).el, live(() => get('/admin/tokens'), tokens).el, looks());
