/**
 * A schema's default, such as the current time, gives each copy of an event another value, which consumers would take for a conflict. So a
 * typed event that has got a default carries this header, as `TOPIC DIGEST`. The digest is that of its value without the defaults, and two
 * events with one idempotency key and one digest are duplicates.
 *
 * The header counts only in the topic that it names, since stream processors copy headers to outputs with other values. It is the same in
 * every copy of an event, since a handler may pass it on, and it then enters a derived idempotency key.
 */
export const inputHeader = 'sendonce-input';

/** The digest is 22 characters of base64url. */
export const inputHeaderValue = (topic: string, digest: string): string => `${topic} ${digest}`;

/** Returns the digest in the header's value if it applies to `topic`, and otherwise `null`. */
export function inputDigestIn(value: string, topic: string): string | null {
  const [, named, digest] = /^(\S+) ([\w-]{22})$/.exec(value) ?? [];
  return named === topic ? digest! : null;
}
