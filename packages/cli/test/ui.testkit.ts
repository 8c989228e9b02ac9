import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { run } from '../src/index.ts';

export interface RunningUi extends AsyncDisposable {
  readonly url: string;
  /** Resolves with the exit code. */
  stop(): Promise<number>;
}

export async function startUi(args: readonly string[], environment: Record<string, string>): Promise<RunningUi> {
  const [stdout, interrupt] = [new PassThrough(), new AbortController()];
  const printed = once(stdout, 'data');
  const exited = run(['ui', '--json', ...args], { environment, stdout, stderr: stdout, interrupt: interrupt.signal });
  const line = String((await printed)[0]);
  if (!line.startsWith('{')) throw new Error(line);
  const stop = (): Promise<number> => {
    interrupt.abort();
    return exited;
  };
  return { url: JSON.parse(line).url, stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}
