import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { cacheFolder, kafkaJars, provideGo } from '@sendonce/test-services';
import { closeInTime } from '../clients/chaos-client.ts';
import {
  type ReportedOutcome,
  requestTimeoutMs,
  type TransactionalClient,
  type TransactionalSetup,
  type TransactionOrder,
} from './client.ts';

const buildTimeoutMs = 240_000;

/** A program that reads `ID commit|abort PARTITION,PARTITION`, a line a transaction, and prints `ID OUTCOME`. */
class TransactionalProgram implements TransactionalClient {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<string, (outcome: ReportedOutcome) => void>();

  constructor(child: ChildProcess) {
    this.#child = child;
    createInterface({ input: child.stdout! }).on('line', (line) => {
      const [id = '', outcome] = line.split(' ');
      this.#waiting.get(id)?.(outcome as ReportedOutcome);
      this.#waiting.delete(id);
    });
  }

  transact({ id, partitions, end }: TransactionOrder): Promise<ReportedOutcome> {
    return new Promise((resolve) => {
      this.#waiting.set(`${id}`, resolve);
      this.#child.stdin!.write(`${id} ${end} ${partitions.join()}\n`);
    });
  }

  async close(): Promise<void> {
    const ended = once(this.#child, 'exit');
    this.#child.stdin!.end();
    await closeInTime(ended);
    this.#child.kill('SIGKILL');
  }
}

const argumentsOf = ({ bootstrap, topic, transactionTimeoutMs }: TransactionalSetup): string[] => [
  bootstrap.join(),
  topic,
  `${transactionTimeoutMs}`,
  `${requestTimeoutMs}`,
];

/** Needs Go. */
export async function startFranzGo(setup: TransactionalSetup): Promise<TransactionalClient> {
  const binary = join(cacheFolder, 'franz-go-transactions');
  await promisify(execFile)(await provideGo(), ['build', '-mod=mod', '-o', binary, './transactions'], {
    cwd: join(import.meta.dirname, '..', 'clients', 'franz-go'),
    timeout: buildTimeoutMs,
  });
  return new TransactionalProgram(spawn(binary, argumentsOf(setup), { stdio: ['pipe', 'pipe', 'inherit'] }));
}

/** Needs a JDK: Java compiles the one file when it starts. */
export async function startJava(setup: TransactionalSetup): Promise<TransactionalClient> {
  const classPath = join(await kafkaJars(), '*');
  const program = join(import.meta.dirname, 'Transactions.java');
  const args = ['-Xmx256m', '-cp', classPath, program, ...argumentsOf(setup)];
  return new TransactionalProgram(spawn('java', args, { stdio: ['pipe', 'pipe', 'ignore'] }));
}
