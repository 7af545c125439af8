// @ts-check
// The screen of a call between two people. Closing it leaves the call running in its bar.
import { h, replace } from '../lib/dom.mjs';
import { icon } from '../lib/icons.mjs';
import { t } from '../lib/i18n.mjs';
import { avatar } from '../ui/chats.mjs';
import { dialog, iconButton, name } from '../ui/parts.mjs';

export class CallScreen {
  #status = h('p', { id: 'call-status', role: 'status' });
  #digits = h('code', { id: 'call-code', dir: 'ltr' });
  #verify = h('details', { class: 'call-verify' }, h('summary', { id: 'call-verify' }, icon('shield'), t('call.verify')), h('p', { class: 'quiet' }, t('call.code')), this.#digits);
  #keys = h('div', { class: 'call-keys' });
  #dialog;

  /** @param {import('../model/state.mjs').Person} peer @param {() => void} onclose */
  constructor(peer, onclose) {
    this.#dialog = dialog(t('call.encrypted'), { cls: 'call-screen', onclose });
    this.#dialog.el.querySelector('.close').replaceWith(iconButton('down_small', t('call.minimise'), () => this.close(), { id: 'call-fold', class: 'icon-button close' }));
    const who = h('div', { class: 'call-peer', tabindex: '-1' }, avatar(peer), name(peer), this.#status, h('p', { class: 'call-time' }));
    replace(this.#dialog.body, who, this.#verify, this.#keys);
    who.focus();
  }

  get open() { return this.#dialog.el.open; }

  close() { this.#dialog.close(); }

  /** @param {{status: string, trouble: boolean, code?: string, keys: HTMLElement[]}} call */
  paint({ status, trouble, code = '', keys }) {
    if (this.#status.textContent !== status) replace(this.#status, status);
    this.#status.className = trouble ? 'notice' : '';
    this.#verify.inert = !code;
    replace(this.#digits, `${code.slice(0, 3)} ${code.slice(3)}`);
    const focused = [...this.#keys.children].indexOf(document.activeElement);
    replace(this.#keys, keys);
    keys[focused]?.focus();
  }
}
