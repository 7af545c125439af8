// @ts-check
// The Networks screen: federation agreements with other networks.
//
// Two networks make an agreement by exchanging an offer and an answer. Each is a text document (a
// "paper" in the API) that may travel over any channel. The admins pass a document's verification
// code by voice, so this page never shows the code of a document that it received.
import { h } from '../lib/dom.mjs';
import { ago, fullTime, span, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { Refusal, get, may, rehearse } from './calls.mjs';
import { copyKey } from './paper.mjs';
import { act, actions, button, check, chip, choice, chooser, confirm, done, facts, field, form, line, live, mend, named, notice, quiet, screen, sheet, word } from './parts.mjs';
import { takServer } from './takserver.mjs';

/** @typedef {import('./parts.mjs').Sheet} Sheet */
/** @typedef {{ name: string, groups: string[], archived: boolean, until: string }} Side */
/** @typedef {{ name: string, state: string, until: string, ours: Side, theirs: Side, border_here: boolean, contact?: boolean, last_contact?: string }} Agreement */

const HOUR_S = 3600;
const MAX_DOCUMENT_BYTES = 200000; // the most that fits into one request
const ENDED_STATES = ['ended', 'parted', 'they_parted', 'signer_removed', 'border_revoked'];

const groupName = (/** @type {string} */ group) => (group === 'default' ? t('admin.group.default') : label(group));
const groupsOf = (/** @type {Side} */ side) => side.groups.map(groupName).join(', ');

async function ourGroups() {
  /** @type {{ configs: { group: string }[] }} */
  const { configs } = await get('/policy');
  return [...new Set(['default', ...configs.map((c) => c.group)])];
}

/** Builds the fields for this network's side of an agreement: groups, duration and addresses. */
async function ourTerms() {
  const groups = (await ourGroups()).map((group) => ({ group, ...check(`with-${group}`, groupName(group)) }));
  const time = choice('agree-for', t('admin.net.for'), [12, 72, 720].map((n) => [String(n * HOUR_S), span(n * HOUR_S)]), String(72 * HOUR_S));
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
function showDocument(dialog, signed, file) {
  const href = URL.createObjectURL(new Blob([signed.paper], { type: 'text/plain' }));
  dialog.el.addEventListener('close', () => URL.revokeObjectURL(href));
  dialog.show(h('p', t('admin.net.hand_over')), h('p', { class: 'secret lead', id: 'paper-code' }, signed.paper_code),
    actions(h('a', { class: 'button primary', href, download: file }, t('admin.net.save')), copyKey(t('admin.copy'), signed.paper)),
    h('details', h('summary', t('admin.net.text')), h('p', { class: 'paper-link', id: 'paper-text' }, signed.paper)));
}

async function showOfferDialog() {
  const terms = await ourTerms();
  const dialog = sheet(t('admin.net.offer'));
  dialog.show(form('offer', t('admin.net.sign'), terms.parts, async () => showDocument(dialog, await act('/federation/offer', terms.value()), 'offer.txt')));
}

/**
 * Has the node parse an offer or an answer, by accepting it in a dry run. For an answer, the
 * request needs no security group. For an offer, it must name one of this network's groups that
 * could accept the offer. Any such group will do, so each group is tried in turn.
 * @param {string} paper
 * @returns {Promise<{ theirs: Side, ours: Side, answers?: boolean }>}
 */
async function inspectDocument(paper) {
  const dryRun = (/** @type {string[]} */ ...groups) => rehearse('/federation/accept', { paper, groups });
  try {
    return await dryRun();
  } catch (cause) {
    if (!(cause instanceof Refusal && cause.message.startsWith('name the groups'))) throw cause;
    const [first, ...others] = await ourGroups();
    return others.reduce((tried, group) => tried.catch(() => dryRun(group)), dryRun(first));
  }
}

/** @type {(s: Sheet, paper: string) => Promise<void>} */
async function reviewDocument(dialog, paper) {
  const details = await inspectDocument(paper);
  const terms = details.answers ? await ourTerms() : null;
  const code = line('agree-code', { class: 'code' });
  dialog.show(form('agree', t('admin.net.sign'), [
    facts([[t('admin.net.network'), named(details.theirs.name)], [t('admin.net.theirs'), groupsOf(details.theirs)], [t('admin.net.ours'), !terms && groupsOf(details.ours)], [t('admin.link.until'), fullTime(details.theirs.until)]]),
    details.theirs.archived || details.ours.archived ? notice(t('admin.net.archived')) : null,
    field(t('admin.code'), code, t('admin.net.code')), terms?.parts,
  ], async () => {
    const signed = await act('/federation/accept', { paper, code: code.value.trim(), ...terms?.value() });
    if (signed.paper) showDocument(dialog, signed, 'answer.txt');
    else done(t('admin.sent'));
  }));
}

function showAcceptDialog() {
  const dialog = sheet(t('admin.net.accept'));
  const text = h('textarea', { id: 'paper-given', rows: 3, spellcheck: 'false' });
  dialog.show(chooser('paper-file', t('admin.list.choose'), async ([file]) => {
    if (file.size > MAX_DOCUMENT_BYTES) throw new Refusal('too_large');
    await reviewDocument(dialog, await file.text());
  }), form('given', t('admin.next'), [field(t('admin.net.paste'), text)], () => reviewDocument(dialog, text.value), ''));
}

/** @type {(g: Agreement, i: number) => HTMLElement} */
function agreementCard(g, i) {
  const ended = ENDED_STATES.includes(g.state);
  const confirmEnd = () => confirm(t('admin.net.part'), [h('p', t('admin.net.part.about', { name: label(g.name) }))], () => act('/federation/part', { name: g.name }).then(() => t('admin.sent')));
  const lastContact = g.last_contact ? ago(g.last_contact) : t('admin.node.never');
  return h('section', { class: 'card' }, h('h2', named(g.name)), h('p', chip(word(`admin.agreed.${g.state}`, g.state), g.state === 'in_force' ? 'good' : 'bad')),
    ended ? null : [facts([[t('admin.net.theirs'), groupsOf(g.theirs)], [t('admin.net.ours'), groupsOf(g.ours)], [t('admin.link.until'), fullTime(g.until)],
      [t('admin.node.seen'), g.border_here && (g.contact ? t('admin.net.contact') : lastContact)]]),
    g.theirs.archived || g.ours.archived ? notice(t('admin.net.archived')) : null,
    may('federate') ? actions(button(t('admin.net.part'), confirmEnd, { id: `part-${i}`, kind: 'danger' })) : null]);
}

export const networksScreen = () => screen(t('admin.nav.networks'), quiet(t('admin.net.about')),
  may('federate') ? h('div', { class: 'keys' }, form('offer-new', t('admin.net.offer'), [], showOfferDialog), actions(button(t('admin.net.accept'), showAcceptDialog, { id: 'accept' }))) : null,
  live(() => get('/federation'), (/** @type {{ agreements: Agreement[] }} */ all) => all.agreements.map(agreementCard)).el, takServer());
