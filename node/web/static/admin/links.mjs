// @ts-check
// Config links: making one, handing it out, and which nodes have it.
import { h, replace } from '../lib/dom.mjs';
import { fullTime, t } from '../lib/i18n.mjs';
import { label } from '../lib/text.mjs';
import { get, may, mayAll } from './calls.mjs';
import { phoneAddress } from './card.mjs';
import { copyKey, printKey, qr } from './paper.mjs';
import { act, actions, button, chip, choice, chooser, done, field, form, line, live, mend, named, notice, points, progress, quiet, row, rows, screen, sheet } from './parts.mjs';
import { LINK_NAMES } from './policylayout.mjs';

/** @typedef {{ id: string, name: string, state: string, why?: string }} Target */
/** @typedef {{ id: string, kind: string, name: string, link: string, made: string, expires: string, expired: boolean, nodes: Target[] }} Link */

const PATH = '/admin/links';
const MAX_CORE_FILE = 16384; // bytes

/** Set by the buttons of this screen, which lead to the editors. */
let wanted = false;

const title = (/** @type {Link} */ l) => [t(`admin.links.kind.${l.kind}`), ': ', l.kind === 'policy' && LINK_NAMES.has(l.name) ? t(LINK_NAMES.get(l.name)) : named(l.name)];
const arrived = (/** @type {Target} */ n) => ['done', 'trying'].includes(n.state);
const count = (/** @type {Link} */ l) => chip(t('admin.links.count', { some: l.nodes.filter(arrived).length, all: l.nodes.length }), l.nodes.every(arrived) ? 'good' : 'wait');

/** @param {Link} l */
function save(l) {
  const href = URL.createObjectURL(new Blob([`${l.link}\n`], { type: 'application/octet-stream' }));
  return h('a', { class: 'button', id: 'link-file', href, download: `${l.kind}-${l.id.slice(0, 6)}.orc` }, h('span', t('admin.links.file')));
}

/** @param {Link} l */
async function showLink(l) {
  const fragment = l.link.slice(l.link.indexOf('#'));
  const address = line('link-address', { value: await phoneAddress(), inputmode: 'url' });
  const s = sheet(title(l));
  const [handout, file] = [h('div'), save(l)];
  const draw = async () => {
    const url = address.value.trim();
    const link = url.startsWith('http') && URL.canParse(url) ? `${new URL(url).origin}/c/${fragment}` : l.link;
    const code = await qr(link);
    const how = () => [h('p', t('admin.links.how')), h('p', t('admin.link.until'), ' ', fullTime(l.expires))];
    replace(handout, code ?? notice(t('admin.links.no_qr')), how(),
      actions(code ? printKey(s, [h('article', { class: 'large-code' }, h('h2', title(l)), how(), code.cloneNode(true))]) : null, copyKey(t('admin.link.copy'), link), file,
        h('a', { class: 'button', id: 'link-here', href: `/c/${location.search}${fragment}` }, h('span', t('admin.links.here')))),
      h('details', h('summary', t('admin.link.text')), h('p', { class: 'paper-link', id: 'link-text' }, link)));
  };
  address.addEventListener('change', draw);
  s.el.addEventListener('close', () => URL.revokeObjectURL(file.href));
  if (!l.expired) await draw();
  s.show(l.expired ? notice(t('admin.links.expired')) : [handout, h('details', h('summary', t('admin.invite.address')), field(t('admin.card.address'), address, t('admin.links.address')))],
    live(async () => (await get(PATH)).links.find((/** @type {Link} */ x) => x.id === l.id) ?? l, (/** @type {Link} */ now) => [h('p', { id: 'link-count' }, count(now)),
      h('ul', { class: 'lines', id: 'link-nodes' }, now.nodes.map((n) => h('li', h('span', named(n.name)), ' ', h('span', progress(n)))))]).el);
}

/** @param {object} request */
async function makeLink(request) {
  const link = await act(PATH, request);
  wanted = false;
  done('');
  await showLink(link);
}

/** The choice between the mesh and a link. A revocation goes by the mesh in both cases. */
export function delivery(revocation = false) {
  const how = choice('delivery', t('admin.links.delivery'), [['mesh', t('admin.links.by_mesh')], ['link', t(revocation ? 'admin.links.by_both' : 'admin.links.by_link')]], wanted ? 'link' : 'mesh');
  return {
    el: how.el,
    /** Gives the words for when it is sent, or none if a link is shown. @type {(request: object, send: () => Promise<string>) => Promise<string>} */
    run: (request, send) => (how.value() === 'link' ? makeLink(request).then(() => '') : send()),
  };
}

/** The files lie in two directories, so they may be chosen in several steps. @param {import('./nodes.mjs').ListedNode} n */
export function coreAccess(n) {
  /** @type {Record<string, string>} */
  const files = {};
  const chosen = h('div', { id: 'core-chosen' });
  sheet(t('admin.links.kind.core')).show(h('p', t('admin.links.core', { name: label(n.name) })),
    chooser('core-files', t('admin.links.core.choose'), async (list) => {
      if (list.some((f) => f.size > MAX_CORE_FILE)) throw mend(t('error.too_large'));
      for (const f of list) files[f.name] = await f.text();
      replace(chosen, points(Object.keys(files).map(named)));
    }, { multiple: true }),
    form('core', t('admin.links.make'), [chosen], () => makeLink({ kind: 'core', node: n.id, files })),
    n.report?.pushed['core.servers'] ? form('core-remove', t('admin.links.core.remove'), [], () => act('/nodes/settings', { node: n.id, reset: ['core'] }).then(() => done(t('admin.sent'))), 'danger') : null);
}

export function linksScreen() {
  const start = (/** @type {string} */ kind, /** @type {string} */ editor) => button(t(`admin.links.kind.${kind}`), () => {
    wanted = true;
    location.hash = editor;
  }, { id: `new-${kind}`, sign: 'plus' });
  return screen(t('admin.nav.links'), quiet(t('admin.links.about')),
    actions(may('config') ? start('policy', '#groups') : null, mayAll() ? [start('settings', '#nodes'), start('core', '#nodes')] : null, may('revoke') ? start('revocation', '#people') : null),
    live(() => get(PATH), (/** @type {{ links: Link[] }} */ { links }) => rows(links.map((l) => row(`link-${l.id}`, title(l),
      [count(l), l.expired ? chip(t('admin.links.expired'), 'bad') : null, h('span', fullTime(l.made))], () => showLink(l), 'qr')))).el);
}
