/**
 * Returns a check that warns, once per name, of options that kafkajs does not have either. kafkajs ignores them, so running
 * applications contain them, and an error would stop those.
 */
export function unknownOptionCheck(what: string, names: readonly string[]): (options: object) => void {
  const seen = new Set(names);
  return (options) => {
    for (const name in options) {
      if (seen.has(name) || Reflect.get(options, name) === undefined) continue;
      seen.add(name);
      process.emitWarning(`${what} has no option "${name}", so it has no effect. It has: ${names.join(', ')}.`, {
        type: 'SendonceWarning',
        code: 'SENDONCE_UNKNOWN_OPTION',
      });
    }
  };
}
