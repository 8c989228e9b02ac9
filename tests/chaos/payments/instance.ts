import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

export interface Usage {
  /** After a garbage collection. */
  readonly heapBytes: number;
  readonly handles: number;
}

/** A busy machine takes long to start a process. */
const startTimeoutMs = 180_000;
const outputKept = 4_000;

/** A process of `service.ts`, to be ended and started again on the same port. */
export class Instance {
  readonly url: string;
  /** The last output of each process that ended unasked, or failed on SIGTERM. */
  readonly crashes: string[] = [];
  readonly #environment: NodeJS.ProcessEnv;
  #child: ChildProcess | null = null;

  constructor(port: number, environment: NodeJS.ProcessEnv) {
    this.url = `http://127.0.0.1:${port}`;
    this.#environment = { ...process.env, ...environment, PORT: String(port) };
  }

  /** Resolves when each of its consumers has partitions. */
  async start(): Promise<void> {
    const deadlineMs = performance.now() + startTimeoutMs;
    while (!(await this.get('ready').catch(() => false))) {
      this.#child ??= this.#fork();
      if (performance.now() > deadlineMs) throw new Error(`The service is not ready. ${this.crashes.join('\n')}`);
      await sleep(200);
    }
  }

  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (this.#child?.kill(signal)) await once(this.#child, 'exit');
  }

  async get<T>(what: 'ready' | 'idle' | 'usage'): Promise<T> {
    const response = await fetch(`${this.url}/${what}`);
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()) as T;
  }

  #fork(): ChildProcess {
    const child = fork(join(import.meta.dirname, 'service.ts'), {
      // Ctrl-C in the terminal is for the run, which still needs the service to finish its work.
      detached: true,
      env: this.#environment,
      execArgv: ['--conditions=@sendonce/source', '--expose-gc'],
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    let output = '';
    child.stderr!.on('data', (chunk: Buffer) => {
      output = `${output}${chunk}`.slice(-outputKept);
    });
    return child.once('exit', (status, signal) => {
      this.#child = null;
      if (!child.killed || (status !== 0 && signal !== 'SIGKILL')) this.crashes.push(`${status ?? signal}: ${output}`);
    });
  }
}
