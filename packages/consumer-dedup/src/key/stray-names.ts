import { fail, strayCharacterIn } from '../model/option-values.ts';

/**
 * Refuses a namespace or prefix with a character that is probably unintended, such as a carriage return. The keys that are stored under the
 * intended name would not be found, so their effects would repeat. A name that has keys is accepted, since correcting it would do the same.
 * `hasKeys` is called only for such a name, and returns `undefined` if the store cannot tell.
 * @throws {DedupConfigError}
 */
export async function refuseStrayName(
  field: 'namespace' | 'prefix',
  name: string,
  hasKeys: () => Promise<boolean> | undefined,
): Promise<void> {
  const stray = strayCharacterIn(name);
  if (stray === null || (await hasKeys()) !== false) return;
  const origin = field === 'namespace' ? ', which may be the groupId' : '';
  fail(
    field,
    `${stray}, so the idempotency keys of the name without it would not be found. Nothing is stored under this name. Remove the character, and check where the name comes from${origin}`,
  );
}
