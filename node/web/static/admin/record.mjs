// @ts-check
// The audit log of all admins.
import { h } from '../lib/dom.mjs';
import { clock, day, has, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { get } from './calls.mjs';
import { chip, english, form, live, named, notice, points, quiet, screen } from './parts.mjs';

/** @typedef {{ at: string, admin?: string, via: string, from?: string, act: string, about?: string[], changes?: string[], refused?: string }} Act */
/** @typedef {{ acts: Act[], damaged?: number, before?: number, incomplete?: boolean }} Stretch */

/** Translates an action, which the log names by its API path. Without a translation, the path is shown. */
function actionName(/** @type {string} */ act) {
  const key = `admin.act.${act.replace(/\/batch$/, '').replace(/\//g, '_')}`;
  return has(key) ? t(key) : h('code', label(act));
}

/** @param {Act} a */
const entry = (a) => h('li', h('time', { class: 'quiet', datetime: a.at }, clock(a.at)), h('div',
  h('p', h('span', { class: 'strong' }, actionName(a.act)), (a.about ?? []).map((text, i) => [i ? ', ' : ': ', named(text)])),
  a.changes ? points(a.changes.map(english)) : null,
  h('p', { class: 'row-bottom wrap' }, a.refused ? chip(t(['bad_password', 'bad_second', 'paper_only'].includes(a.refused) ? 'admin.record.guess' : 'admin.record.refused'), 'bad') : null,
    a.admin ? chip(named(a.admin)) : null,
    a.via === 'page' ? t('admin.record.page', { from: label(a.from) }) : a.via === 'token' ? t('admin.record.token', { from: label(a.from) }) : a.via === 'sso' ? t('login.sso') : t('admin.record.command'))));

/**
 * Renders one page of the log, grouped by day, with a button that is replaced by the next older
 * page.
 * @type {(page: Stretch) => unknown}
 */
function renderLogPage({ acts, damaged, before, incomplete }) {
  /** @type {[string, Act[]][]} */
  const days = [];
  for (const a of acts) {
    if (days.at(-1)?.[0] !== day(a.at)) days.push([day(a.at), []]);
    days.at(-1)?.[1].push(a);
  }
  const older = form(`older-${before}`, t('admin.record.older'), [], async () => {
    const next = h('div', { class: 'stack', tabindex: '-1' }, renderLogPage(await get(`/admin/record?before=${before}`)));
    older.replaceWith(next);
    next.focus({ preventScroll: true });
  }, '');
  return [incomplete ? notice(t('admin.record.incomplete')) : null, damaged ? notice(t('admin.record.damaged', { n: damaged })) : null,
    days.map(([when, list]) => h('section', { class: 'card' }, h('h2', when), h('ol', { class: 'record' }, list.map(entry)))), before ? older : null];
}

export const recordScreen = () => screen(t('admin.nav.record'), quiet(t('admin.record.about')), live(() => get('/admin/record'), renderLogPage).el);
