// @ts-check
// English: the roster of people.
export default {
  'roster.silent': 'Silent for {span} or more',
  'roster.heard': 'Heard lately',
  'roster.never': 'not heard',
  'roster.last': 'heard {ago}',
  'roster.quiet': 'silent for {span}',
  'roster.phone.connected': 'phone connected',
  'roster.phone.away': 'phone away',
  'roster.node': 'Node {name}',
  'roster.node.here': 'This node',
  'roster.node.out': 'unreachable',
  'roster.position': 'Show {name} on the map',
  'roster.summary': 'Silent: {count} of {all}',
};
