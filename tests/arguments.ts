import { type ParseArgsConfig, parseArgs } from 'node:util';

/** What the command was given. If that is invalid, prints the usage and ends the process, as `--help` does. */
export function argumentsOr<const T extends ParseArgsConfig>(
  usage: string,
  config: T,
): ReturnType<typeof parseArgs<T>> {
  if (process.argv.includes('--help')) {
    console.log(usage);
    process.exit(0);
  }
  try {
    return parseArgs(config);
  } catch (error) {
    console.error(`${(error as Error).message}\n${usage}`);
    process.exit(2);
  }
}
