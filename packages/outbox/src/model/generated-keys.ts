import { randomUUID } from 'node:crypto';
import { type FieldReader, oneOf } from '@sendonce/foundation/option-reader';

export type GeneratedKeys = 'random' | 'time-ordered';

export const readGeneratedKeys: FieldReader<GeneratedKeys> = oneOf(['random', 'time-ordered'], 'time-ordered');

/**
 * Returns a UUID of version 4, or for `time-ordered` of version 7 (RFC 9562). The latter begins with the time, so a consumer's new keys
 * share a few pages of its index. Only that locality depends on the clock: 74 random bits keep the keys unique.
 */
export function generateKey(kind: GeneratedKeys): string {
  const random = randomUUID();
  if (kind !== 'time-ordered') return random;
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${random.slice(15)}`;
}
