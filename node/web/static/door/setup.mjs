// @ts-check
// The setup page of a new node: the device code, then create, join or restore.
import { keep, signed } from '../admin/calls.mjs';
import { h, replace } from '../lib/dom.mjs';
import { fullTime } from '../lib/i18n.mjs';
import { icon } from '../lib/icons.mjs';
import { claimPhone, phoneChoice } from '../lib/myphone.mjs';
import { call } from './calls.mjs';
import { MIN_PASSWORD, field, form, mend, newPassword } from './forms.mjs';
import { codeOf, invitationFields, verbatim } from './invitation.mjs';
import { stepForm, stepHead } from './steps.mjs';
import { storageChoice } from './storage.mjs';
import { say } from './words.mjs';

/** @typedef {(title: string, ...parts: unknown[]) => void} Show */
/** @typedef {(plan: {password?: string, admin_password?: string} & Record<string, unknown>, backup?: File) => Promise<void>} Send */
/** @typedef {{steps: import('./steps.mjs').Step[], count?: number, submit: (send: Send) => Promise<void>}} Action */
/** @typedef {{file: string, kind: string, lost_bytes: number, size: number}} Loss */
/** @typedef {{incomplete: boolean, lost: Loss[], unnamed_files: number}} Damage */

const RETRY_MS = 1000;
const CLOCK_SLACK_MS = 600000;
const CREATE_STEPS = 4; // the last shows the recovery phrase
const DEVICE_CODE = /(?:^|#)DEVICE-(.+)/;

const warning = (/** @type {string} */ text) => h('p', { class: 'notice' }, icon('warn'), h('span', text));
const hint = (/** @type {string} */ text) => h('p', { class: 'quiet' }, text);
/** @type {(box: HTMLElement, text: string) => HTMLElement} */
const option = (box, text) => h('label', { class: 'check', for: box.id }, box, h('span', text));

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
  const code = verbatim('setup-code', { class: 'door-code', autocapitalize: 'characters', maxlength: 64, value: DEVICE_CODE.exec(fragment)?.[1] ?? '' });
  const link = /^(J5JD|T1I)/.test(fragment) ? `outrider://c/#${fragment}` : '';
  const scan = async () => {
    const found = DEVICE_CODE.exec(await (await import('../qr/scan.mjs')).scan(DEVICE_CODE) || '');
    code.value = found?.[1] ?? code.value;
    if (found) code.form?.requestSubmit();
    else code.focus();
  };
  const scanButton = h('button', { type: 'button', class: 'button wide', id: 'setup-scan', onclick: scan }, icon('qr'), h('span', say('setup.scan')));
  show(say('setup.title'), form('setup-check', say('code.next'), [hint(say('setup.intro')), scanButton, field(code.id, say('setup.code'), code)], async () => {
    await call('POST', '/setup/check', { code: code.value });
    await checkClock(show, code.value, (clockWarning) => chooseAction(show, { code: code.value, link, canLock: about.can_lock }, clockWarning));
  }, say('setup.working')));
  if (code.value) code.form?.requestSubmit();
}

/**
 * Offers this device's time if the node's clock differs. If the node cannot set its clock, `next` gets a warning.
 * @type {(show: Show, code: string, next: (clockWarning?: unknown) => void) => Promise<void>}
 */
async function checkClock(show, code, next) {
  const node = await call('GET', '/setup');
  if (Math.abs(Date.parse(node.now) - Date.now()) <= CLOCK_SLACK_MS) return next();
  if (!node.can_set_clock) return next(warning(say('setup.clock', { time: fullTime(node.now) })));
  const times = [
    warning(say('setup.clock.differs')),
    h('div', { class: 'field' },
      h('p', say('setup.clock.node', { time: fullTime(node.now) })),
      h('p', say('setup.clock.device', { time: fullTime(Date.now()) }))),
  ];
  const setForm = form('setup-clock', say('setup.clock.set'), times, async () => {
    await call('POST', '/setup/clock', { code, now: new Date(Date.now()) });
    next();
  }, say('setup.working'));
  const keepButton = h('button', { type: 'button', class: 'button', id: 'setup-clock-keep', onclick: () => next() }, h('span', say('setup.clock.keep')));
  return show(say('setup.title'), setForm, h('div', { class: 'door-more' }, keepButton));
}

/** @type {(show: Show, device: {code: string, link: string, canLock: boolean}, clockWarning: unknown) => void} */
function chooseAction(show, device, clockWarning) {
  const { code, link } = device;
  const storage = storageChoice(device.canLock);
  const atak = h('input', { type: 'checkbox', id: 'setup-atak' });
  const atakOption = option(atak, say('setup.atak'));
  /** @type {(action: string, parts: Action) => void} */
  const open = (action, { steps, count = steps.length, submit }) => {
    /** @type {Send} */
    const send = async (plan, backup) => {
      const head = JSON.stringify({ ...plan, action, code, atak: atak.checked, storage_passphrase: storage.passphrase() });
      const made = await call('POST', '/setup', new Blob([head, '\n', backup ?? '']));
      showStorageWords(show, made.storage_words, () => finish(show, made, plan.password ?? '', plan.admin_password ?? ''));
    };
    steps[steps.length - 1].fields.push(storage.fields);
    show(say(`setup.${action}`), stepForm(steps, count, () => submit(send), () => chooseAction(show, device, clockWarning)));
  };
  const actions = { create: () => create(code, atakOption), join: () => join(link, atakOption), restore: () => restore(atakOption) };
  show(say('setup.title'), clockWarning, Object.entries(actions).map(([action, parts]) => h('div', { class: 'door-more' },
    h('button', { type: 'button', class: 'button setup-choice', id: `setup-${action}`, onclick: () => open(action, parts()) },
      h('span', say(`setup.${action}`)), h('span', { class: 'quiet' }, say(`setup.${action}.about`))))));
}

/** @type {(code: string, atakOption: HTMLElement) => Action} */
function create(code, atakOption) {
  const [network, name] = ['setup-network', 'setup-name'].map((id) => verbatim(id, { maxlength: 64 }));
  const [admin, again] = ['setup-admin', 'setup-admin-again'].map((id) => verbatim(id, { type: 'password' }));
  const room = h('input', { type: 'checkbox', id: 'setup-room', checked: true });
  const visits = h('input', { type: 'checkbox', id: 'setup-visits' });
  const password = newPassword('');
  const required = (/** @type {HTMLInputElement} */ input) => {
    if (!input.value.trim()) throw mend(say('setup.names'));
    return input.value.trim();
  };
  const founder = () => ({ name: required(name), password: password.value() });
  return {
    count: CREATE_STEPS,
    steps: [{
      title: say('setup.step.network'),
      fields: [field(network.id, say('setup.network'), network), option(room, say('setup.room')), option(visits, say('setup.visits')), atakOption],
      check: () => required(network),
    }, {
      title: say('setup.step.account'),
      fields: [field(name.id, say('invitation.name'), name), hint(say('setup.account.about')), password.fields, phoneChoice()],
      check: () => call('POST', '/setup/check', { code, action: 'create', ...founder() }),
    }, {
      title: say('setup.step.admin'),
      fields: [hint(say('setup.admin.about')), field(admin.id, say('setup.admin'), admin), field(again.id, say('setup.admin.again'), again)],
      check() {
        if ([...admin.value].length < MIN_PASSWORD || admin.value !== again.value) throw mend(say('setup.admin.rule'));
      },
    }],
    submit: (send) => send({ network: required(network), room: room.checked ? say('setup.room.title') : '', visits: visits.checked, admin_password: admin.value, ...founder() }),
  };
}

/** @type {(link: string, atakOption: HTMLElement) => Action} */
function join(link, atakOption) {
  const { invitation, account, check, submit } = invitationFields(link);
  return {
    steps: [
      { title: say('setup.step.invitation'), fields: invitation, check, errors: /^(invitation_(?!team)|link_)/ },
      { title: say('setup.step.account'), fields: [hint(say('setup.account.about')), account, atakOption] },
    ],
    submit,
  };
}

/** @type {(atakOption: HTMLElement) => Action} */
function restore(atakOption) {
  const chosen = h('span', say('setup.backup'));
  const file = h('input', { id: 'setup-backup', type: 'file', hidden: true, onchange: () => replace(chosen, file.files[0]?.name ?? say('setup.backup')) });
  const password = verbatim('setup-backup-password', { type: 'password' });
  const pick = h('button', { type: 'button', class: 'button wide', id: 'setup-pick', onclick: () => file.click() }, chosen);
  return {
    steps: [{ title: say('setup.restore'), fields: [file, pick, field(password.id, say('setup.backup.password'), password), atakOption] }],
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

const wordList = (/** @type {string} */ words) => h('ol', { class: 'door-sheet' }, words.split(' ').map((w) => h('li', w)));

/** Shows the recovery phrase of a storage lock, if there is one. @type {(show: Show, words: string | undefined, next: () => void) => void} */
function showStorageWords(show, words, next) {
  if (!words) next();
  else show(say('setup.step.words'), form('setup-storage-words', say('setup.words.written'), [warning(say('setup.storage.words')), wordList(words)], next));
}

/** @type {(show: Show, made: {network: string, user_id?: string, words?: string, storage_words?: string, damage?: Damage}, password: string, adminPassword: string) => void} */
function finish(show, { network, user_id: user, words, storage_words: locked, damage }, password, adminPassword) {
  const title = damage?.incomplete ? say('setup.incomplete') : say('setup.done', { network });
  if (!user) { // it has the CA of the backup now; over plain HTTP the node finds out whether this browser has that
    const plain = Object.assign(new URL(location.origin), { protocol: 'http' });
    show(title, form('setup-restored', say('login'), [restoreOutcome(damage), !locked && hint(say('setup.storage.unlocked'))], () => location.assign(plain)));
    return;
  }
  if (!words) {
    logIn(show, title, { user, password }).then(() => location.replace('/'));
    return;
  }
  const phrase = [stepHead(say('setup.step.words'), CREATE_STEPS - 1, CREATE_STEPS), warning(say('setup.words')), wordList(words)];
  show(title, form('setup-words', say('setup.words.written'), phrase, async () => {
    await logIn(show, title, { user, password });
    await openChecklist(adminPassword);
  }));
}

/** Opens the admin page's checklist. If this login fails, that page asks for the password. @param {string} password */
async function openChecklist(password) {
  await signed('/admin/session', {}, { password, code: '' }).then(({ token }) => keep(token), () => {});
  location.replace('/admin/#start');
}

/** Waits until the node has started and, after a join, has met its network. @type {(show: Show, title: string, login: {user: string, password: string}) => Promise<void>} */
async function logIn(show, title, login) {
  const status = h('p', { class: 'notice', id: 'setup-status', role: 'status' }, say('setup.starting'));
  show(title, status);
  for (;;) {
    const why = await call('POST', '/session', login).then(() => '', codeOf);
    if (!['unreachable', 'no_network', 'busy', 'too_many_attempts'].includes(why)) break;
    if (why === 'busy' && status.textContent !== say('setup.waiting')) replace(status, say('setup.waiting'));
    await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
  }
  await claimPhone(login.password);
}
