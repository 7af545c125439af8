// @ts-check
// Sealing, by NaCl's box (X25519, XSalsa20, Poly1305). It is a library and not
// WebCrypto because browsers have no WebCrypto on plain http.
const LIBRARY = '/v/tweetnacl-1.0.3.js';

await import(LIBRARY);
const { nacl } = /** @type {any} */ (globalThis);

/**
 * from is the public key of a writer who had no login; without it the owner has sealed.
 * @typedef {{nonce: Uint8Array, box: Uint8Array, from?: Uint8Array}} Sealed
 */

const unhex = (/** @type {string} */ s) => Uint8Array.from(s.match(/../g) ?? [], (x) => parseInt(x, 16));
const hex = (/** @type {Uint8Array} */ b) => Array.from(b, (x) => x.toString(16).padStart(2, '0')).join('');

/** Each name has a key of its own, so nothing opens under another's name. */
const keyOf = (/** @type {Uint8Array} */ shared, /** @type {string} */ name) => nacl.hash(Uint8Array.of(...shared, ...new TextEncoder().encode(name))).subarray(0, 32);

/** @returns {(name: string, plain: Uint8Array) => Sealed} */
const sealer = (/** @type {Uint8Array} */ shared, /** @type {{from?: Uint8Array}} */ writer) => (name, plain) => {
  const nonce = crypto.getRandomValues(new Uint8Array(24));
  return { nonce, box: nacl.secretbox(plain, nonce, keyOf(shared, name)), ...writer };
};

/**
 * The keys of a user who is logged in.
 * @param {string} secret in hex, from the node
 */
export function ownerKeys(secret) {
  const pair = nacl.box.keyPair.fromSecretKey(unhex(secret));
  const own = nacl.box.before(pair.publicKey, pair.secretKey); // only the holder of the secret can compute it
  return {
    owner: hex(pair.publicKey),
    seal: sealer(own, {}),
    /**
     * Null for what is damaged or not sealed for this user under this name.
     * @param {string} name
     * @param {Sealed} s
     * @returns {Uint8Array<ArrayBuffer> | null}
     */
    open(name, s) {
      try {
        return nacl.secretbox.open(s.box, s.nonce, keyOf(s.from ? nacl.box.before(s.from, pair.secretKey) : own, name));
      } catch {
        return null;
      }
    },
  };
}

/**
 * Seals for a user who is not logged in. Only that user opens it again.
 * @param {string} owner the public key in hex
 */
export function sealerFor(owner) {
  const pair = nacl.box.keyPair();
  return sealer(nacl.box.before(unhex(owner), pair.secretKey), { from: pair.publicKey });
}
