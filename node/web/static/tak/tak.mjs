// @ts-check
// The dialog that connects the user's ATAK, WinTAK or iTAK to this node, by a data package or by
// enrolment with a QR code.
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
const QUIET_ZONE = 4; // modules of empty border that a reader needs
const POLL_MS = 2000; // between checks whether the device has enrolled

/** Loads this module's translations and style sheet. */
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
  const bridgeOffNotice = h('p', { id: 'tak-starts', class: 'quiet', hidden: true }, t('tak.starts'));
  const result = h('div', { id: 'tak-result', 'aria-live': 'polite' });
  const list = h('div', { id: 'tak-devices' });
  const problem = h('p', { class: 'tak-problem', role: 'alert' });
  const password = h('input', { id: 'tak-password', type: 'password', autocomplete: 'current-password', required: true });

  /** Runs a step and shows its error, if any. */
  const attempt = async (/** @type {() => Promise<unknown>} */ step) => {
    problem.textContent = '';
    try {
      await step();
    } catch (e) {
      problem.textContent = /** @type {{code?: string}} */ (e).code === 'bad_password' ? t('tak.password.wrong') : errorText(e);
    }
  };
  /**
   * Starts the TAK bridge if necessary, then posts the password. The call uses the option `quiet`,
   * so that the refusal of a wrong password does not end the session.
   */
  const postWithPassword = async (/** @type {string} */ path) => {
    if (!bridgeOffNotice.hidden) await call('PUT', '/atak/bridge', { body: { enabled: true } });
    bridgeOffNotice.hidden = true;
    const answer = await call('POST', DEVICES + path, { body: { password: password.value, layout }, quiet: true });
    password.value = '';
    return answer;
  };
  const paint = () => {
    if (invited) replace(result, invitationView(invited, layout));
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
    if (ids !== shown) replace(list, deviceList(clients, (id) => attempt(() => call('DELETE', `${DEVICES}/${id}`).then(refresh))));
    shown = ids;
    bridgeOffNotice.hidden = !canEnable;
    return enabled || canEnable;
  };
  const pollEnrolment = () => {
    clearTimeout(timer);
    // Keep polling even if the node is unreachable.
    if (invited && el.open) timer = window.setTimeout(() => refresh().catch(() => {}).then(pollEnrolment), POLL_MS);
  };
  const invite = () => password.reportValidity() && attempt(async () => {
    invited = await postWithPassword('/invite');
    paint();
    result.scrollIntoView({ block: 'nearest' });
    pollEnrolment();
  });
  const downloadPackage = () => attempt(async () => {
    const response = await postWithPassword('');
    invited = null;
    const href = URL.createObjectURL(new Blob([Uint8Array.from(atob(response.package), (c) => c.charCodeAt(0))], { type: 'application/zip' }));
    el.addEventListener('close', () => URL.revokeObjectURL(href));
    const save = linkButton(t('tak.package.save'), href, { id: 'tak-package', download: `outrider-${layout}.zip` });
    replace(result, h('p', { class: 'strong' }, t('tak.package.what')), facts([[t('tak.host'), response.host]]), h('p', save));
    result.scrollIntoView({ block: 'nearest' });
    save.click(); // the link remains for browsers that require a tap
    await refresh();
  });

  replace(body, problem);
  await attempt(async () => {
    if (!await refresh()) return replace(body, h('p', t('tak.off')));
    return replace(body, h('p', t('tak.what')),
      choice(t('tak.app'), 'tak-app', [{ value: 'atak', label: 'ATAK, WinTAK' }, { value: 'itak', label: 'iTAK' }], layout, (/** @type {string} */ v) => { layout = v; paint(); }),
      h('form', { onsubmit: (/** @type {Event} */ e) => { e.preventDefault(); downloadPackage(); } },
        h('div', { class: 'field' }, h('label', { for: 'tak-password' }, t('tak.password')), password), bridgeOffNotice, problem,
        h('div', { class: 'tak-actions' }, button(t('tak.package.get'), null, { id: 'tak-connect', type: 'submit', kind: 'primary' }), button(t('tak.enrol.get'), invite))),
      result, h('h3', t('tak.devices')), list);
  });
}

/**
 * @param {Invitation} inv
 * @param {string} layout
 */
function invitationView(inv, layout) {
  const itak = layout === 'itak';
  return h('div', h('h3', t('tak.trust')), h('p', t('tak.trust.what')),
    h('p', linkButton(t('tak.trust.get'), `/v1${DEVICES}/trust?layout=${layout}`, { id: 'tak-trust', download: 'outrider-trust.zip' })),
    h('h3', t('tak.enrol')), h('p', t(itak ? 'tak.enrol.itak' : 'tak.enrol.atak', { time: clock(inv.expires) })),
    itak ? null : h('p', button(t('tak.enrol.open'), () => location.assign(inv.link), { id: 'tak-link', kind: 'primary' })),
    drawQR(itak ? inv.itak_qr : inv.qr),
    facts([[t('tak.host'), inv.host], [t('tak.name'), inv.name], [t('tak.token'), h('code', { id: 'tak-token' }, inv.token)]]));
}

/**
 * @param {Client[]} clients
 * @param {(id: string) => void} withdraw
 */
function deviceList(clients, withdraw) {
  if (!clients.length) return h('p', { class: 'quiet' }, t('tak.devices.none'));
  return [h('ul', clients.map((c) => h('li', h('span', t('tak.device', { id: c.id.slice(0, 8), time: fullTime(c.since) })),
    button(t('tak.withdraw'), () => withdraw(c.id))))), h('p', { class: 'quiet' }, t('tak.withdraw.what'))];
}

/** @param {string[] | null} rows */
function drawQR(rows) {
  if (!rows) return null;
  const side = rows.length + 2 * QUIET_ZONE;
  const d = rows.flatMap((row, y) => [...row.matchAll(/1+/g)].map((m) => `M${m.index + QUIET_ZONE} ${y + QUIET_ZONE}h${m[0].length}v1h-${m[0].length}z`)).join('');
  return svg('svg', { id: 'tak-qr', viewBox: `0 0 ${side} ${side}`, width: 260, height: 260, role: 'img', 'aria-label': t('tak.code'), 'shape-rendering': 'crispEdges' },
    svg('rect', { width: side, height: side, fill: '#fff' }), svg('path', { d, fill: '#000' }));
}
