/**
 * A handler's event gets an idempotency key that derives from the handled event's. If the sender uses that key again after the handler's
 * consumer has forgotten it, another event derives the same key, and the next service would skip it as a copy. So an event with a derived
 * key carries this header, with a digest of the handled event. Two events with one idempotency key and different digests are a conflict.
 *
 * The value begins with the first characters of the derived key, so a header that was passed on to another event does not count. The name
 * has the prefix of a trace header for the same reason as `inputHeader`.
 */
export const causeHeader = 'sw8-sendonce-cause';

const keyCharacters = 8;

/** The digest is 8 characters of base64url. */
export const causeHeaderValue = (key: string, digest: string): string => key.slice(0, keyCharacters) + digest;

/** Returns the digest in the header's value if it applies to the idempotency key `key`, and otherwise `null`. */
export function causeDigestIn(value: string, key: string): string | null {
  const digest = value.slice(keyCharacters);
  return /^[\w-]{8}$/.test(digest) && value === causeHeaderValue(key, digest) ? digest : null;
}
