// The node's own condition.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import * as text from '../lib/text.mjs';
import { ago, has, now, number, span, t } from '../lib/i18n.mjs';
import * as model from '../model.mjs';
import { state } from '../model.mjs';
import { aged, bytes, facts, percent, percentText, progress } from './parts.mjs';
import { headBelowMore, screenRow } from '../screens/more.mjs';
import { remedyLink } from '../screens/remedies.mjs';

const NEARLY_FULL = 90; // percent

export function statusView() {
  const body = h('div', { class: 'status-body' });
  const el = h('section', { class: 'page status' }, headBelowMore(t('status.title')), h('ul', { class: 'more cards' }, screenRow('mesh')), body);
  const paint = () => replace(body, state.status ? content(state.status) : h('p', { class: 'empty' }, t('chats.loading')));
  const leave = model.on(['status', 'connection', 'session'], paint);
  const timer = setInterval(() => model.soon('status'), 5000);
  model.soon('status');
  paint();
  return { el, leave: () => { leave(); clearInterval(timer); } };
}

const card = (title, ...rest) => h('section', { class: 'card' }, h('h2', title), rest);

function content(s) {
  return [
    warnings(s.warnings),
    ...(s.radios ?? []).map(radio),
    card(t('status.node'), facts([
      [t('status.name'), s.name ? h('bdi', text.label(s.name, 60)) : null],
      [t('status.node_id'), h('code', { class: 'long-id' }, text.label(s.node, 80))],
      [t('status.network'), s.network?.name ? h('bdi', text.label(s.network.name, 40)) : t('status.no_network')],
      [t('status.version'), text.label(s.version, 40)],
      [t('status.uptime'), Number.isFinite(s.uptime_s) ? span(s.uptime_s) : null],
    ])),
    ...(s.channels ?? []).map(channel),
    store(s.store),
    card(t('status.reach'), facts([
      [t('status.contacts'), Number.isFinite(s.contacts) ? number(s.contacts) : null],
      [t('status.failing_dials'), s.failing_dials ? h('bdi', s.failing_dials.map((n) => text.label(n.name, 40)).join(', ')) : null],
      [t('status.core'), core(state.banner)],
      ...gateway(s.gateway),
    ])),
    card(t('status.page'), facts([
      [t('status.user'), h('bdi', text.label(state.me?.name, 60))],
      [t('status.updates'), t({ live: 'status.updates_live', polling: 'status.updates_polling' }[state.connection] ?? 'status.updates_down')],
      [t('status.clock'), clockWords()],
    ])),
  ];
}

/** What the node warns of: our words for codes we know, else the node's. */
function warnings(list) {
  if (!Array.isArray(list) || list.length === 0) return null;
  const loud = (w) => !w.note;
  const say = (key, said, w) => (has(key) ? t(key, { size: bytes(w.bytes), name: text.label(w.name, 64) }) : text.label(text.withoutCommands(said), 300));
  return h('section', { class: 'card warnings', id: 'warnings' }, h('h2', t(list.some(loud) ? 'warn.title' : 'warn.notes')), h('ul', list.map((w) => h('li', { class: loud(w) && 'notice', 'data-code': text.label(w.code, 40) }, loud(w) && icon('warn'),
    h('div', h('p', say(`warn.${w.code}`, w.message, w)), h('p', { class: 'quiet' }, say(`warn.${w.code}.todo`, w.hint, w), w.code === 'page_shared' ? [' ', h('a', { href: '/install/' }, `${location.origin}/install/`)] : null), remedyLink(w.code))))));
}

function core(b) {
  if (b?.state === 'core') return t('status.core_now');
  return b?.core_last ? aged(b.core_last, ago) : t('status.core_never');
}

function backhaul(g) {
  if (g.silent) return t('status.gateway_silent');
  if (g.service_fails) return t('status.gateway_service');
  if (!g.up) return t('status.gateway_down');
  return g.limited ? t('status.gateway_limited') : t('status.gateway_up');
}

function gateway(g) {
  if (!g) return [];
  return [
    [t('status.gateway'), h('span', { id: 'gateway' }, h('bdi', text.label(g.name, 60)), ' · ', backhaul(g))],
    [t('status.gateway_sync'), g.last_sync ? aged(g.last_sync, ago) : t('status.core_never')],
    [t('status.gateway_waiting'), number(g.waiting)],
  ];
}

function clockWords() {
  const off = (now() - Date.now()) / 1000;
  return Math.abs(off) < 5 ? t('status.clock_ok') : t('status.clock_off', { span: span(Math.abs(off)) });
}

function store(st) {
  if (!st) return null;
  const n = percent(Number(st.bytes), Number(st.limit_bytes));
  const limited = Number(st.limit_bytes) > 0;
  return card(t('status.store'),
    limited ? h('div', { class: 'file-bar' }, progress(Number(st.bytes), Number(st.limit_bytes), t('status.space_percent', { n })), h('span', percentText(n))) : null,
    limited && n >= NEARLY_FULL ? h('p', { class: 'reason' }, icon('warn'), h('span', t('status.full'))) : null,
    facts([
      [t('status.bundles'), Number.isFinite(st.bundles) ? number(st.bundles) : null],
      [t('status.space'), limited ? t('status.space_of', { used: bytes(Number(st.bytes)), limit: bytes(Number(st.limit_bytes)) }) : bytes(Number(st.bytes))],
    ]));
}

function channel(c) {
  const title = t('status.channel', { name: text.label(c.interface, 20) });
  const notice = (words) => h('p', { class: 'reason' }, icon('warn'), h('span', words));
  const rate = [t('status.rate'), number(c.rate_bps / 1000, { style: 'unit', unit: 'kilobit-per-second', maximumFractionDigits: 1 })];
  if (c.mode === 'measuring') return card(title, notice(t('status.jammed')));
  const saturated = c.saturated?.length ? notice(t('status.saturated', { addresses: text.label(c.saturated.join(', '), 200) })) : null;
  if (c.mode === 'links') return card(title, saturated);
  if (c.mode === 'sparse') return card(title, saturated, notice(t('status.sparse')), facts([rate]));
  const kinds = Object.entries(c.load_by_kind).filter(([, n]) => n > 0).sort((a, b) => b[1] - a[1]);
  const share = ([kind, n]) => [t(`status.kind.${kind}`), percentText(n)].join(' ');
  const notices = [c.jammed && t('status.jammed'), c.overloaded && t('status.overloaded'), c.unmeasured && t('status.unmeasured'), c.unfit_for_speech && t('status.unfit_for_speech')];
  return card(title, saturated, ...notices.filter(Boolean).map(notice), facts([
    rate,
    [t('status.contacts'), number(c.neighbours)],
    [t('status.load'), percentText(c.load_percent)],
    [t('status.airtime'), kinds.map(share).join(', ')],
    [t('status.loss'), percentText(c.loss_percent)],
    [t('status.backlog'), c.backlog_bytes ? `${number(c.backlog)} (${bytes(c.backlog_bytes)})` : number(c.backlog)],
    [t('status.backlog_age'), c.backlog ? span(c.backlog_age_s) : null],
  ]));
}

function radio(r) {
  const seconds = (n) => number(n, { style: 'unit', unit: 'second', maximumFractionDigits: 0 });
  const kind = (name) => t(`status.kind.${name}`);
  const waiting = Object.entries(r.waiting).map(([name, n]) => [kind(name), number(n)].join(' '));
  return card(t('status.radio', { name: text.label(r.name, 20) }),
    r.state === 'ready' ? null : h('p', { class: 'reason' }, icon('warn'), h('span', t(`status.radio.${r.state.replace('-', '_')}`))),
    h('div', { class: 'file-bar' }, progress(r.used_s, r.budget_s, t('status.radio_airtime')), h('span', percentText(percent(r.used_s, r.budget_s)))),
    facts([
      [t('status.radio_airtime'), t('status.space_of', { used: seconds(r.used_s), limit: seconds(r.budget_s) })],
      [t('status.contacts'), number(r.neighbours)],
      [t('status.backlog'), waiting.join(', ') || number(0)],
      [t('status.backlog_age'), waiting.length && r.oldest_s ? span(r.oldest_s) : null],
      [t('status.radio_hours'), r.hours],
      [t('status.radio_classes'), r.classes?.map(kind).join(', ')],
    ]));
}
