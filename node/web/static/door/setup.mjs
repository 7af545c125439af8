// @ts-check
// The setup page of a new node: the device code, then create, join or restore.
import { h, replace } from '../lib/dom.mjs';
import { fullTime } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { call } from './calls.mjs';
import { MIN_PASSWORD, field, form, mend, newPassword } from './forms.mjs';
import { codeOf, invitationFields, verbatim } from './invitation.mjs';
import { say } from './words.mjs';

/** @typedef {(title: string, ...parts: unknown[]) => void} Show */
/** @typedef {(plan: {password?: string} & Record<string, unknown>, backup?: File) => Promise<void>} Send */
/** @typedef {{fields: unknown[], submit: (send: Send) => Promise<void>}} Action */
/** @typedef {{file: string, kind: string, lost_bytes: number, size: number}} Loss */
/** @typedef {{incomplete: boolean, lost: Loss[], unnamed_files: number}} Damage */

const RETRY_MS = 1000;
const CLOCK_SLACK_MS = 3600000;

const warning = (/** @type {string} */ text) => h('p', { class: 'notice' }, icon('warn'), h('span', text));

/**
 * @param {Show} show
 * @param {string} fragment the label's device code, or an invitation
 */
export async function askDeviceCode(show, fragment) {
  const about = await call('GET', '/setup').catch(() => null);
  if (!about) { // set up already
    location.replace('/');
    return;
  }
  const code = verbatim('setup-code', { class: 'door-code', autocapitalize: 'characters', maxlength: 64, value: /^DEVICE-(.+)/.exec(fragment)?.[1] ?? '' });
  const link = /^(J5JD|T1I)/.test(fragment) ? `outrider://c/#${fragment}` : '';
  show(say('setup.title'),
    Math.abs(Date.parse(about.now) - Date.now()) > CLOCK_SLACK_MS ? warning(say('setup.clock', { time: fullTime(about.now) })) : null,
    form('setup-check', say('code.next'), [h('p', { class: 'quiet' }, say('setup.intro')), field(code.id, say('setup.code'), code)], async () => {
      await call('POST', '/setup/check', { code: code.value });
      chooseAction(show, code.value, link);
    }));
}

/** @type {(show: Show, code: string, link: string) => void} */
function chooseAction(show, code, link) {
  /** @type {(action: string, parts: Action) => void} */
  const open = (action, { fields, submit }) => {
    const atak = h('input', { type: 'checkbox', id: 'setup-atak' });
    show(say(`setup.${action}`),
      form('setup', say('setup.start'), [...fields, h('label', { class: 'check', for: atak.id }, atak, h('span', say('setup.atak')))], () => submit(async (plan, backup) => {
        const made = await call('POST', '/setup', new Blob([JSON.stringify({ ...plan, action, code, atak: atak.checked }), '\n', backup ?? '']));
        finish(show, made, plan.password ?? '');
      })),
      h('div', { class: 'door-more' }, h('button', { type: 'button', class: 'button', id: 'setup-back', onclick: () => chooseAction(show, code, link) }, h('span', say('setup.back')))));
  };
  show(say('setup.title'), Object.entries({ create, join: () => invitationFields(link), restore }).map(([action, parts]) => h('div', { class: 'door-more' },
    h('button', { type: 'button', class: 'button', id: `setup-${action}`, onclick: () => open(action, parts()) }, h('span', say(`setup.${action}`))),
    h('p', { class: 'quiet' }, say(`setup.${action}.about`)))));
}

/** @returns {Action} */
function create() {
  const [network, name] = ['setup-network', 'setup-name'].map((id) => verbatim(id, { maxlength: 64 }));
  const [admin, again] = ['setup-admin', 'setup-admin-again'].map((id) => verbatim(id, { type: 'password' }));
  const password = newPassword('');
  return {
    fields: [field(network.id, say('setup.network'), network), field(admin.id, say('setup.admin'), admin), field(again.id, say('setup.admin.again'), again),
      field(name.id, say('invitation.name'), name), ...password.fields],
    submit(send) {
      if (!network.value.trim() || !name.value.trim()) throw mend(say('setup.names'));
      if ([...admin.value].length < MIN_PASSWORD || admin.value !== again.value) throw mend(say('setup.admin.rule'));
      return send({ network: network.value.trim(), admin_password: admin.value, name: name.value.trim(), password: password.value() });
    },
  };
}

/** @returns {Action} */
function restore() {
  const chosen = h('span', say('setup.backup'));
  const file = h('input', { id: 'setup-backup', type: 'file', hidden: true, onchange: () => replace(chosen, file.files[0]?.name ?? say('setup.backup')) });
  const password = verbatim('setup-backup-password', { type: 'password' });
  return {
    fields: [file, h('button', { type: 'button', class: 'button wide', id: 'setup-pick', onclick: () => file.click() }, chosen), field(password.id, say('setup.backup.password'), password)],
    submit(send) {
      if (!file.files.length) throw mend(say('setup.backup'));
      return send({ backup_password: password.value }, file.files[0]);
    },
  };
}

/** What a restored backup lacked: each effect, followed by its files. @type {(damage?: Damage) => unknown[]} */
function restoreOutcome(damage) {
  if (!damage) return [h('p', { class: 'quiet' }, say('setup.restored'))];
  if (!damage.incomplete) return [warning(say('setup.repaired')), h('p', { class: 'quiet' }, say('setup.restored'))];
  const kinds = [...new Set(damage.lost.map((loss) => loss.kind))];
  return [warning(say('setup.incomplete.about')), h('div', { id: 'setup-lost' },
    kinds.map((kind) => [h('p', say(`setup.lost.${kind}`)), h('ul', { class: 'door-lost' }, damage.lost.filter((loss) => loss.kind === kind)
      .map((loss) => h('li', say('setup.lost.file', { file: loss.file, lost: loss.lost_bytes, size: loss.size }))))]).flat(),
    damage.unnamed_files ? h('p', say('setup.lost.unnamed', { number: damage.unnamed_files })) : null)];
}

/** @type {(show: Show, made: {network: string, user_id?: string, words?: string, damage?: Damage}, password: string) => void} */
function finish(show, { network, user_id: user, words, damage }, password) {
  const title = damage?.incomplete ? say('setup.incomplete') : say('setup.done', { network });
  if (!user) { // it has the CA of the backup now; over plain HTTP the node finds out whether this browser has that
    const plain = Object.assign(new URL(location.origin), { protocol: 'http' });
    show(title, form('setup-restored', say('login'), restoreOutcome(damage), () => location.assign(plain)));
    return;
  }
  const enter = () => logIn(show, title, { user, password });
  if (!words) enter();
  else show(title, form('setup-words', say('code.next'), [warning(say('setup.words')), h('ol', { class: 'door-sheet' }, words.split(' ').map((w) => h('li', w)))], enter));
}

/** Waits until the node has started and, after a join, has met its network. @type {(show: Show, title: string, login: object) => Promise<void>} */
async function logIn(show, title, login) {
  const status = h('p', { class: 'notice', id: 'setup-status', role: 'status' }, say('setup.starting'));
  show(title, status);
  for (;;) {
    const why = await call('POST', '/session', login).then(() => '', codeOf);
    if (!['unreachable', 'no_network', 'busy', 'too_many_attempts'].includes(why)) break;
    if (why === 'busy' && status.textContent !== say('setup.waiting')) replace(status, say('setup.waiting'));
    await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
  }
  location.replace('/');
}
