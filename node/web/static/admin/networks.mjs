// @ts-check
// Agreements with other networks. A paper goes by any way; its code goes by voice, so this page never tells the code of a paper that it was given.
import { h } from '../lib/dom.mjs';
import { ago, fullTime, span, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { Refusal, get, may, rehearse } from './calls.mjs';
import { copyKey } from './paper.mjs';
import { act, actions, button, check, chip, choice, chooser, confirm, done, facts, field, form, line, live, mend, named, notice, quiet, screen, sheet, word } from './parts.mjs';

/** @typedef {import('./parts.mjs').Sheet} Sheet */
/** @typedef {{ name: string, groups: string[], archived: boolean, until: string }} Side */
/** @typedef {{ name: string, state: string, until: string, ours: Side, theirs: Side, border_here: boolean, contact?: boolean, last_contact?: string }} Agreement */

const HOUR = 3600;
const MAX_PAPER = 200000; // bytes that fit into a call
const OVER = ['ended', 'parted', 'they_parted', 'signer_removed', 'border_revoked'];

const groupName = (/** @type {string} */ group) => (group === 'default' ? t('admin.group.default') : label(group));
const groupsOf = (/** @type {Side} */ side) => side.groups.map(groupName).join(', ');

async function ourGroups() {
  /** @type {{ configs: { group: string }[] }} */
  const { configs } = await get('/policy');
  return [...new Set(['default', ...configs.map((c) => c.group)])];
}

/** What this network brings to an agreement. */
async function ourTerms() {
  const groups = (await ourGroups()).map((group) => ({ group, ...check(`with-${group}`, groupName(group)) }));
  const time = choice('agree-for', t('admin.net.for'), [12, 72, 720].map((n) => [String(n * HOUR), span(n * HOUR)]), String(72 * HOUR));
  const address = line('agree-address');
  const value = () => {
    const chosen = groups.filter((g) => g.input.checked).map((g) => g.group);
    if (chosen.length === 0) throw mend(t('admin.net.groups.missing'));
    return { groups: chosen, for_s: Number(time.value()), addresses: address.value.split(/[\s,]+/).filter(Boolean) };
  };
  return {
    value,
    parts: [h('fieldset', { class: 'choice' }, h('legend', t('admin.net.ours')), groups.map((g) => g.el)), time.el,
      h('details', h('summary', t('admin.invite.address')), field(t('admin.invite.address.label'), address))],
  };
}

/** @type {(s: Sheet, made: { paper: string, paper_code: string }, file: string) => void} */
function handOver(s, made, file) {
  const href = URL.createObjectURL(new Blob([made.paper], { type: 'text/plain' }));
  s.el.addEventListener('close', () => URL.revokeObjectURL(href));
  s.show(h('p', t('admin.net.hand_over')), h('p', { class: 'secret lead', id: 'paper-code' }, made.paper_code),
    actions(h('a', { class: 'button primary', href, download: file }, t('admin.net.save')), copyKey(t('admin.copy'), made.paper)),
    h('details', h('summary', t('admin.net.text')), h('p', { class: 'paper-link', id: 'paper-text' }, made.paper)));
}

async function offer() {
  const terms = await ourTerms();
  const s = sheet(t('admin.net.offer'));
  s.show(form('offer', t('admin.net.sign'), terms.parts, async () => handOver(s, await act('/federation/offer', terms.value()), 'offer.txt')));
}

/**
 * The node reads an answer without groups of ours, and an offer only with some that could answer it. Any will do for a look.
 * @param {string} paper
 * @returns {Promise<{ theirs: Side, ours: Side, answers?: boolean }>}
 */
async function lookAt(paper) {
  const look = (/** @type {string[]} */ ...groups) => rehearse('/federation/accept', { paper, groups });
  try {
    return await look();
  } catch (cause) {
    if (!(cause instanceof Refusal && cause.message.startsWith('name the groups'))) throw cause;
    const [first, ...others] = await ourGroups();
    return others.reduce((tried, group) => tried.catch(() => look(group)), look(first));
  }
}

/** @type {(s: Sheet, paper: string) => Promise<void>} */
async function consider(s, paper) {
  const seen = await lookAt(paper);
  const terms = seen.answers ? await ourTerms() : null;
  const code = line('agree-code', { class: 'code' });
  s.show(form('agree', t('admin.net.sign'), [
    facts([[t('admin.net.network'), named(seen.theirs.name)], [t('admin.net.theirs'), groupsOf(seen.theirs)], [t('admin.net.ours'), !terms && groupsOf(seen.ours)], [t('admin.link.until'), fullTime(seen.theirs.until)]]),
    seen.theirs.archived || seen.ours.archived ? notice(t('admin.net.archived')) : null,
    field(t('admin.code'), code, t('admin.net.code')), terms?.parts,
  ], async () => {
    const made = await act('/federation/accept', { paper, code: code.value.trim(), ...terms?.value() });
    if (made.paper) handOver(s, made, 'answer.txt');
    else done(t('admin.sent'));
  }));
}

function accept() {
  const s = sheet(t('admin.net.accept'));
  const text = h('textarea', { id: 'paper-given', rows: 3, spellcheck: 'false' });
  s.show(chooser('paper-file', t('admin.list.choose'), async ([file]) => {
    if (file.size > MAX_PAPER) throw new Refusal('too_large');
    await consider(s, await file.text());
  }), form('given', t('admin.next'), [field(t('admin.net.paste'), text)], () => consider(s, text.value), ''));
}

/** @type {(g: Agreement, i: number) => HTMLElement} */
function agreement(g, i) {
  const over = OVER.includes(g.state);
  const part = () => confirm(t('admin.net.part'), [h('p', t('admin.net.part.about', { name: label(g.name) }))], () => act('/federation/part', { name: g.name }).then(() => t('admin.sent')));
  const lastContact = g.last_contact ? ago(g.last_contact) : t('admin.node.never');
  return h('section', { class: 'card' }, h('h2', named(g.name)), h('p', chip(word(`admin.agreed.${g.state}`, g.state), g.state === 'in_force' ? 'good' : 'bad')),
    over ? null : [facts([[t('admin.net.theirs'), groupsOf(g.theirs)], [t('admin.net.ours'), groupsOf(g.ours)], [t('admin.link.until'), fullTime(g.until)],
      [t('admin.node.seen'), g.border_here && (g.contact ? t('admin.net.contact') : lastContact)]]),
    g.theirs.archived || g.ours.archived ? notice(t('admin.net.archived')) : null,
    may('federate') ? actions(button(t('admin.net.part'), part, { id: `part-${i}`, kind: 'danger' })) : null]);
}

export const networksScreen = () => screen(t('admin.nav.networks'), quiet(t('admin.net.about')),
  may('federate') ? h('div', { class: 'keys' }, form('offer-new', t('admin.net.offer'), [], offer), actions(button(t('admin.net.accept'), accept, { id: 'accept' }))) : null,
  live(() => get('/federation'), (/** @type {{ agreements: Agreement[] }} */ all) => all.agreements.map(agreement)).el);
