// @ts-check
export default {
  'erase.about': 'This destroys the keys and messages of everybody on this node, including messages that have not left it yet.',
  'erase.next': 'Continue',
  'erase.sure': 'I know that this cannot be undone.',
  'erase.now': 'Erase now',
  'erase.late': 'More than a minute has passed, and nothing was erased. Close this and begin again.',
  'erase.begun': 'The node has begun to erase itself. Leave it switched on, and ask an admin to revoke it.',
};
