import type { WarningCode } from '@sendonce/foundation';
import { adviceForUnknown } from '@sendonce/foundation/option-reader';

/**
 * Returns a check that warns, once per name, of options other than `names` and `tolerated`. kafkajs ignores unknown ones, so running
 * applications contain them, and an error would stop those.
 */
export function unknownOptionCheck(
  what: string,
  names: readonly string[],
  tolerated: readonly string[] = [],
): (options: object) => void {
  const seen = new Set([...names, ...tolerated]);
  return (options) => {
    for (const name in options) {
      if (seen.has(name) || Reflect.get(options, name) === undefined) continue;
      seen.add(name);
      process.emitWarning(`${what} has no option "${name}", so it has no effect. ${adviceForUnknown(name, names)}`, {
        type: 'SendonceWarning',
        code: 'SENDONCE_UNKNOWN_OPTION' satisfies WarningCode,
      });
    }
  };
}
