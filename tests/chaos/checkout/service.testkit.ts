import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { Pool } from 'pg';

const outputKept = 4_000;

/** One service of the checkout example: its process, which can be killed and started again, and its database. */
export class Service {
  readonly name: string;
  readonly pool: Pool;
  /** The end of what the service's processes have written to stderr. */
  output = '';
  readonly #program: string;
  readonly #environment: NodeJS.ProcessEnv;
  #child: ChildProcess | null = null;
  #crash: Error | null = null;

  constructor(name: string, program: string, environment: NodeJS.ProcessEnv) {
    this.name = name;
    this.pool = new Pool({ connectionString: environment.DATABASE_URL }).on('error', () => {});
    this.#program = program;
    this.#environment = environment;
  }

  /** Resolves when the process prints that it is running. */
  async start(): Promise<void> {
    const child = spawn(process.execPath, [this.#program, this.name], { env: this.#environment });
    this.#child = child;
    child.stderr.on('data', (chunk: Buffer) => {
      this.output = `${this.output}${chunk}`.slice(-outputKept);
    });
    child.once('close', () => {
      if (!child.killed) this.#crash = new Error(`The ${this.name} service ended by itself:\n${this.output}`);
    });
    await Promise.race([once(child.stdout, 'data'), once(child, 'close')]);
    this.throwIfCrashed();
  }

  throwIfCrashed(): void {
    if (this.#crash !== null) throw this.#crash;
  }

  async kill(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit');
  }

  /** Counts the rows of a FROM clause in the service's database. */
  async count(from: string, ...values: unknown[]): Promise<number> {
    return (await this.pool.query(`SELECT count(*)::int FROM ${from}`, values)).rows[0].count;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.pool.end();
  }
}
