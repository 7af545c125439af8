// @ts-check
// The part of a report's form in which its sender names those who must act.
import * as api from '../lib/api.mjs';
import { isRoom, personIn } from '../lib/conversation.mjs';
import { h, replace } from '../lib/dom.mjs';
import { t } from '../lib/i18n.mjs';
import * as text from '../lib/text.mjs';
import { state } from '../model.mjs';
import { button, nameText } from '../ui/parts.mjs';
import { term } from './words.mjs';

/** @typedef {import('./list.mjs').Person} Person */

export const MUST_ACT = 'Must act';

const MAX_NAMED = 16; // as at the node
const MAX_OFFERED = 6;

/** Reports whether a report asks everybody, if nobody is named. @type {(form: string, precedence: string) => boolean} */
export const isUrgent = (form, precedence) => form === 'MEDEVAC' || /^(flash|immediate)$/i.test(precedence);

/** Returns the people whose names are in a list with commas. @type {(list: string, people: Person[]) => Person[]} */
function named(list, people) {
  const key = (/** @type {string} */ names) => `,${names.toLowerCase().replace(/\s*,\s*/g, ',')},`;
  return people.filter((p) => key(list).includes(key(p.name)));
}

/** Returns the recipients besides the user. Without the node, any known person may be one. @param {string} to @returns {Promise<Person[]>} */
async function recipientsOf(to) {
  /** @type {Person[]} */
  const known = state.users ?? [];
  const room = isRoom(to) ? await api.rooms('GET', to).catch(() => null) : null;
  /** @type {Person[]} */
  const people = personIn(to) ? known.filter((p) => p.id === personIn(to)) : room?.members ?? known;
  return people.filter((p) => p.name && p.id !== state.me?.id);
}

export class MustAct {
  #form;
  #onchange;
  #list = '';
  #urgent = false;
  #to = '';
  /** Null until they are known. @type {Person[] | null} */
  #recipients = null;
  #input = h('input', { type: 'text', id: 'report-ask', dir: 'auto', autocomplete: 'off', placeholder: t('report.ask.add'), 'aria-describedby': 'report-asks', oninput: () => this.#paint() });
  #people = h('div', { class: 'report-actions report-people' });
  #hint = h('p', { class: 'quiet', id: 'report-asks' });
  el = h('div', { class: 'field', 'data-field': MUST_ACT }, h('label', { for: 'report-ask' }, term(MUST_ACT)), this.#input, this.#people, this.#hint);

  /** @param {import('./text.mjs').Form} form @param {(list: string) => void} onchange */
  constructor(form, onchange) {
    this.#form = form;
    this.#onchange = onchange;
  }

  /** The chosen names, without those who do not get the report. */
  get value() {
    return this.#recipients ? named(this.#list, this.#recipients).map((p) => p.name).join(', ') : this.#list;
  }

  /** @type {(list: string, to: string, precedence: string) => void} */
  show(list, to, precedence) {
    this.#list = list;
    this.#urgent = isUrgent(this.#form.name, precedence);
    if (to !== this.#to) this.#address(to);
    this.#paint();
  }

  /** @param {string} to */
  async #address(to) {
    this.#to = to;
    const recipients = await recipientsOf(to);
    if (to !== this.#to) return;
    this.#recipients = recipients;
    this.#paint();
  }

  #paint() {
    const all = this.#recipients ?? [];
    const chosen = named(this.#list, all);
    const typed = text.fold(this.#input.value.trim());
    const few = all.length <= MAX_OFFERED;
    const offered = all.filter((p) => !chosen.includes(p) && chosen.length < MAX_NAMED && (typed ? text.fold(p.name).includes(typed) : few));
    const focused = /** @type {HTMLElement | null} */ (this.#people.querySelector(':focus'))?.dataset.person;
    replace(this.#people, (few && !typed ? all : [...chosen, ...offered.slice(0, MAX_OFFERED)]).map((p) => this.#toggle(p, chosen)));
    if (focused) (this.#people.querySelector(`[data-person="${CSS.escape(focused)}"]`) ?? this.#input).focus();
    const asked = chosen.length ? chosen : named(this.#form.must_act ?? '', all);
    const byDefault = this.#urgent ? 'report.ask.everybody' : 'report.ask.nobody';
    replace(this.#hint, asked.length ? t('report.ask.named', { names: asked.map(nameText).join(', ') }) : t(byDefault));
  }

  /** @type {(person: Person, chosen: Person[]) => HTMLElement} */
  #toggle(person, chosen) {
    const pressed = chosen.includes(person);
    return button(h('bdi', nameText(person)), () => {
      this.#input.value = '';
      this.#onchange((pressed ? chosen.filter((p) => p.name !== person.name) : [...chosen, person]).map((p) => p.name).join(', '));
    }, { kind: pressed ? 'primary' : '', iconName: pressed ? 'delivered' : undefined, 'aria-pressed': String(pressed), 'data-person': person.id });
  }
}
