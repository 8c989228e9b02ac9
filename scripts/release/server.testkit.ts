import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { onTestFinished, vi } from 'vitest';
import { cleanEnvironment } from './run-program.ts';

export const patiently = { timeout: 60_000, interval: 200 };

/** Starts a Node program that is killed after the test, and waits until it responds at `url`. */
export async function startServer(
  args: readonly string[],
  cwd: string,
  url: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<void> {
  const env = { ...cleanEnvironment(), ...variables };
  const server = spawn(process.execPath, args, { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(server, 'exit');
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await exited;
  });
  await vi.waitFor(() => fetch(url), patiently);
}
