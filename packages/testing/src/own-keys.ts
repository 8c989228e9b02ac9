/** No reset empties Redis, or a store in the service's memory. So each test's idempotency keys get other names than any other test's. */
import { createHash } from 'node:crypto';
import type { Admit } from '@sendonce/client/internal';
import type { Round } from './round.ts';

type Settings = Parameters<Admit>[0];

/** Leaves room for the round's ID within the 100 bytes of a namespace. */
const maxKeptBytes = 64;

/** Returns a client's settings with the round's Redis prefix. That follows the service's own, which an ACL may demand. */
export function withPrefixOf({ id }: Round, settings: Settings): Settings {
  if (settings.redis === undefined) return settings;
  const { prefix = 'sendonce:' }: { readonly prefix?: unknown } = Object(settings.store);
  // The store refuses a prefix that is no text.
  return typeof prefix === 'string'
    ? { ...settings, store: { ...settings.store, prefix: `${prefix}${id}:` } }
    : settings;
}

/** Returns the namespace that stands for `namespace` in this round. */
export function namespaceIn({ id }: Round, namespace: string): string {
  const fits = Buffer.byteLength(namespace) <= maxKeptBytes;
  return `${fits ? namespace : createHash('sha256').update(namespace).digest('hex')}.${id}`;
}
