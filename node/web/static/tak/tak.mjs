// @ts-check
// Connecting one's own ATAK, WinTAK or iTAK to this node.
import { h, replace, svg } from '../lib/dom.mjs';
import { call } from '../lib/api.mjs';
import { addWords, clock, fullTime, now, t } from '../lib/i18n.mjs';
import { button as anyButton, choice, dialog, errorText, facts, linkButton as anyLink, styles } from '../ui/parts.mjs';

/** @typedef {{id: string, since: string}} Client */
/** @typedef {{id: string, name: string, token: string, host: string, expires: string, link: string, qr: string[], itak_qr: string[]}} Invitation */

/** @type {(label: string, onclick: (() => unknown) | null, attributes?: Record<string, string>) => HTMLElement} */
const button = anyButton;
/** @type {(label: string, href: string, attributes?: Record<string, string>) => HTMLElement} */
const linkButton = anyLink;

const DEVICES = '/atak/devices';
const QUIET = 4; // modules of empty border that a reader needs
const LOOK_MS = 2000; // between two looks whether the device has enrolled

/** Loads the words in the user's language, and the looks. */
export const prepare = () => Promise.all([
  addWords(async (/** @type {string} */ code) => (await import(`./lang/${code}.mjs`)).default),
  styles('tak-styles', new URL('./tak.css', import.meta.url).pathname),
]);

/** Opens the dialog. */
export async function open() {
  let layout = /iPhone|iPad/.test(navigator.userAgent) ? 'itak' : 'atak';
  /** @type {Invitation | null} */
  let invited = null;
  let timer = 0;
  const { el, body } = dialog(t('tak.title'), { cls: 'tak', onclose: () => clearTimeout(timer) });
  const starts = h('p', { id: 'tak-starts', class: 'quiet', hidden: true }, t('tak.starts'));
  const result = h('div', { id: 'tak-result', 'aria-live': 'polite' });
  const list = h('div', { id: 'tak-devices' });
  const problem = h('p', { class: 'tak-problem', role: 'alert' });
  const password = h('input', { id: 'tak-password', type: 'password', autocomplete: 'current-password', required: true });

  /** Runs one step, and shows why it failed. */
  const attempt = async (/** @type {() => Promise<unknown>} */ step) => {
    problem.textContent = '';
    try {
      await step();
    } catch (e) {
      problem.textContent = /** @type {{code?: string}} */ (e).code === 'bad_password' ? t('tak.password.wrong') : errorText(e);
    }
  };
  /** A wrong password ends no session, so the call is quiet. */
  const ask = async (/** @type {string} */ path) => {
    if (!starts.hidden) await call('PUT', '/atak/bridge', { body: { enabled: true } });
    starts.hidden = true;
    const answer = await call('POST', DEVICES + path, { body: { password: password.value, layout }, quiet: true });
    password.value = '';
    return answer;
  };
  const paint = () => {
    if (invited) replace(result, invitation(invited, layout));
  };
  let shown = '';
  const refresh = async () => {
    /** @type {{enabled: boolean, can_enable?: boolean, clients: Client[]}} */
    const { enabled, can_enable: canEnable, clients } = await call('GET', DEVICES, { quiet: true });
    if (invited && clients.some((c) => c.id === invited?.id)) {
      invited = null;
      replace(result, h('p', { class: 'strong' }, t('tak.enrolled')));
    } else if (invited && Date.parse(invited.expires) < now()) {
      invited = null;
      replace(result, h('p', t('tak.expired')));
    }
    const ids = `:${clients.map((c) => c.id)}`;
    if (ids !== shown) replace(list, devices(clients, (id) => attempt(() => call('DELETE', `${DEVICES}/${id}`).then(refresh))));
    shown = ids;
    starts.hidden = !canEnable;
    return enabled || canEnable;
  };
  const watch = () => {
    clearTimeout(timer);
    if (invited && el.open) timer = window.setTimeout(() => refresh().catch(() => {}).then(watch), LOOK_MS); // a node that is away is asked again
  };
  const invite = () => password.reportValidity() && attempt(async () => {
    invited = await ask('/invite');
    paint();
    result.scrollIntoView({ block: 'nearest' });
    watch();
  });
  const whole = () => attempt(async () => {
    const made = await ask('');
    invited = null;
    const href = URL.createObjectURL(new Blob([Uint8Array.from(atob(made.package), (c) => c.charCodeAt(0))], { type: 'application/zip' }));
    el.addEventListener('close', () => URL.revokeObjectURL(href));
    const save = linkButton(t('tak.package.save'), href, { id: 'tak-package', download: `outrider-${layout}.zip` });
    replace(result, h('p', { class: 'strong' }, t('tak.package.what')), facts([[t('tak.host'), made.host]]), h('p', save));
    result.scrollIntoView({ block: 'nearest' });
    save.click(); // the link stays for a browser that wants a tap
    await refresh();
  });

  replace(body, problem);
  await attempt(async () => {
    if (!await refresh()) return replace(body, h('p', t('tak.off')));
    return replace(body, h('p', t('tak.what')),
      choice(t('tak.app'), 'tak-app', [{ value: 'atak', label: 'ATAK, WinTAK' }, { value: 'itak', label: 'iTAK' }], layout, (/** @type {string} */ v) => { layout = v; paint(); }),
      h('form', { onsubmit: (/** @type {Event} */ e) => { e.preventDefault(); whole(); } },
        h('div', { class: 'field' }, h('label', { for: 'tak-password' }, t('tak.password')), password), starts, problem,
        h('div', { class: 'tak-actions' }, button(t('tak.package.get'), null, { id: 'tak-connect', type: 'submit', kind: 'primary' }), button(t('tak.enrol.get'), invite))),
      result, h('h3', t('tak.devices')), list);
  });
}

/**
 * @param {Invitation} inv
 * @param {string} layout
 */
function invitation(inv, layout) {
  const itak = layout === 'itak';
  return h('div', h('h3', t('tak.trust')), h('p', t('tak.trust.what')),
    h('p', linkButton(t('tak.trust.get'), `/v1${DEVICES}/trust?layout=${layout}`, { id: 'tak-trust', download: 'outrider-trust.zip' })),
    h('h3', t('tak.enrol')), h('p', t(itak ? 'tak.enrol.itak' : 'tak.enrol.atak', { time: clock(inv.expires) })),
    itak ? null : h('p', button(t('tak.enrol.open'), () => location.assign(inv.link), { id: 'tak-link', kind: 'primary' })),
    drawn(itak ? inv.itak_qr : inv.qr),
    facts([[t('tak.host'), inv.host], [t('tak.name'), inv.name], [t('tak.token'), h('code', { id: 'tak-token' }, inv.token)]]));
}

/**
 * @param {Client[]} clients
 * @param {(id: string) => void} withdraw
 */
function devices(clients, withdraw) {
  if (!clients.length) return h('p', { class: 'quiet' }, t('tak.devices.none'));
  return [h('ul', clients.map((c) => h('li', h('span', t('tak.device', { id: c.id.slice(0, 8), time: fullTime(c.since) })),
    button(t('tak.withdraw'), () => withdraw(c.id))))), h('p', { class: 'quiet' }, t('tak.withdraw.what'))];
}

/** @param {string[] | null} rows */
function drawn(rows) {
  if (!rows) return null;
  const side = rows.length + 2 * QUIET;
  const d = rows.flatMap((row, y) => [...row.matchAll(/1+/g)].map((m) => `M${m.index + QUIET} ${y + QUIET}h${m[0].length}v1h-${m[0].length}z`)).join('');
  return svg('svg', { id: 'tak-qr', viewBox: `0 0 ${side} ${side}`, width: 260, height: 260, role: 'img', 'aria-label': t('tak.code'), 'shape-rendering': 'crispEdges' },
    svg('rect', { width: side, height: side, fill: '#fff' }), svg('path', { d, fill: '#000' }));
}
