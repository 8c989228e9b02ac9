import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/** The variables that npm and vitest set for this process are about this repository, not about a copy or a project. */
export function cleanEnvironment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(npm_|vitest|node_options$|node_env$|test$)/i.test(name),
  );
  return { ...Object.fromEntries(inherited), CI: 'true', NO_COLOR: '1', NEXT_TELEMETRY_DISABLED: '1' };
}

/** Runs a program to its end, and resolves with all that it printed. */
export async function run(
  program: string,
  args: readonly string[],
  cwd: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<string> {
  const options = { cwd, env: { ...cleanEnvironment(), ...variables }, maxBuffer: 64 * 1024 * 1024 };
  try {
    const { stdout, stderr } = await promisify(execFile)(program, args, options);
    return stdout + stderr;
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    throw new Error(`${program} ${args.join(' ')} failed:\n${`${stdout}${stderr}`.slice(-6_000)}`, { cause: error });
  }
}
