// @ts-check
// How the policy form arranges the node's options, and its presets.

/** The options of each section. All others, also those of later releases, are advanced. */
export const SECTIONS = {
  features: ['files', 'location', 'map', 'audio', 'video', 'atak', 'guests'],
  messages: ['quick-answer', 'tag', 'max-lifetime', 'max-file', 'keep-days', 'confirm-within', 'form', 'must-act'],
  privacy: ['read-receipts', 'typing', 'last-seen', 'previews', 'links', 'keep-tracks'],
  logins: ['password-change', 'reauthenticate', 'remember-browsers', 'offline-chats', 'offline-plain', 'visits', 'watch', 'phone-apps', 'password-length', 'password-classes', 'lockout-after', 'login-text', 'login-logo'],
  nodes: ['may-operate', 'may-erase', 'require-lock'],
  tak: ['tak-team', 'tak-role', 'tak-callsign', 'tak-channel', 'tak-maps', 'tak-pref'],
};

/**
 * A preset sets only the options that it names, so presets can be combined. None erases anything.
 * @type {Record<string, Record<string, string>>}
 */
export const PRESETS = {
  radio: { video: 'off', typing: 'off', 'max-file': '500kB' },
  strict: { guests: 'off', previews: 'off', 'last-seen': 'off', reauthenticate: 'on', 'remember-browsers': 'off', 'offline-chats': 'off' },
};

export const DEFAULT_GROUP = 'default';
/** Stands for all groups in an address. It is no valid name of a group. */
export const ALL_GROUPS = '_all';

/** The keys of the texts for those names of policy links that are no name of an admin's group. */
export const LINK_NAMES = new Map([[DEFAULT_GROUP, 'admin.group.default'], ['all groups', 'admin.policy.all']]);

const NETWORK_WIDE = ['hardened', 'archive-absent', 'offline-plain', 'visits', 'release-key', 'sso-provider', 'login-text', 'login-logo'];
const NAMED_PEOPLE = ['bots', 'may-erase', 'may-operate'];

/** Reports whether the form of a group has an option. @type {(group: string, option: string) => boolean} */
export function offers(group, option) {
  if (group === ALL_GROUPS) return ![...NETWORK_WIDE, ...NAMED_PEOPLE, 'meshtastic-bridge'].includes(option);
  return !(group === DEFAULT_GROUP ? NAMED_PEOPLE : NETWORK_WIDE).includes(option);
}

/**
 * Compares the options of several groups. It returns those that are the same in all, and the
 * names of the others.
 * @param {Record<string, string>[]} groups the options of each that differ from their defaults
 */
export function compare(groups) {
  const names = [...new Set(groups.flatMap(Object.keys))];
  const mixed = names.filter((name) => groups.some((settings) => settings[name] !== groups[0][name]));
  return { mixed, settings: Object.fromEntries(Object.entries(groups[0]).filter(([name]) => !mixed.includes(name))) };
}
