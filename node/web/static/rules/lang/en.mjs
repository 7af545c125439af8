// @ts-check
export default {
  'rules.guest': 'Guest',
  'rules.bot': 'Bot',
  'rules.quick': 'Quick answers',
  'rules.too_large': 'The policy of group {group} allows files of up to {size}.',
  'rules.typing': '{name} is typing',
  'rules.typing_many': 'Several people are typing',
  'rules.link': 'Open this address?',
  'rules.link.what': 'Nothing has contacted it yet. Whoever runs it will learn that this device has asked for it.',
  'rules.link.open': 'Open',
  'rules.link.off': 'The policy of group {group} forbids opening web addresses from here.',
};
