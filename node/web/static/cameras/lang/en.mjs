// @ts-check
export default {
  'cameras.off': 'Cameras are off on this node. The operator turns them on in its settings.',
  'cameras.none': 'This node has no camera yet.',
  'cameras.guest': 'Guests cannot watch cameras.',
  'cameras.unsealed': 'Not end-to-end encrypted: the node can see and hear this.',
  'cameras.live': 'Streaming',
  'cameras.still': 'Not streaming',
  'cameras.watch': 'Watch',
  'cameras.sound': 'Play the sound',
  'cameras.picture': 'Picture of {name}',
  'cameras.waiting': 'Waiting for the picture…',
  'cameras.blocked': 'No picture comes. The link may be too slow, or the port of calls blocked.',
  'cameras.codec': 'This browser cannot show what the camera sends.',
};
