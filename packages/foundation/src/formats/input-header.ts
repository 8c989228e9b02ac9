/**
 * A schema's default, such as the current time, gives each copy of an event another value, which consumers would take for a conflict. So a
 * typed event that has got a default carries this header, as `TOPIC DIGEST`. The digest is that of its value without the defaults, and two
 * events with one idempotency key and one digest are duplicates.
 *
 * The header counts only in the topic that it names, since stream processors copy headers to outputs with other values.
 *
 * One copy of an event may have the header and another not, and a handler may pass it on. So it must enter no derived idempotency key.
 * That is why its name has the prefix of a trace header, which every derivation leaves out. No tracer reads it.
 */
export const inputHeader = 'sw8-sendonce-input';

/** The digest is 22 characters of base64url. */
export const inputHeaderValue = (topic: string, digest: string): string => `${topic} ${digest}`;

/** Returns the digest in the header's value if it applies to `topic`, and otherwise `null`. */
export function inputDigestIn(value: string, topic: string): string | null {
  const [, named, digest] = /^(\S+) ([\w-]{22})$/.exec(value) ?? [];
  return named === topic ? digest! : null;
}
