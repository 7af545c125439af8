// @ts-check
export default {
  'rules.guest': 'Guest',
  'rules.bot': 'Bot',
  'rules.quick': 'Quick answers',
  'rules.gateway': 'Not end-to-end encrypted: texts, files and live positions here go to a TAK server.',
  'rules.gateway.to': 'Choose a recipient',
  'rules.too_large': 'The policy of group {group} allows files of up to {size}.',
  'rules.typing': '{name} is typing',
  'rules.last_seen': 'last seen {ago}',
  'rules.typing_many': 'Several people are typing',
  'rules.preview': 'Add a preview of the page',
  'rules.link': 'Web address',
  'rules.link.what': 'Nothing has contacted it. If you open it, whoever runs it learns that this device has asked for it.',
  'rules.link.copy': 'Copy address',
  'rules.link.off': 'The policy of group {group} leaves web addresses as plain text.',
};
