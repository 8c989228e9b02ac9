import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type KafkaCluster, provideGo } from '@sendonce/test-services';
import { findProgram, programs } from '@sendonce/test-services/programs';
import type { Client } from '../side-by-side/builds.ts';
import type { Load } from './load.ts';
import type { Row } from './report.ts';
import type { SubjectSetup } from './subjects.ts';

const run = promisify(execFile);
const clientTimeoutMs = 120_000;
const buildTimeoutMs = 240_000;
const source = import.meta.dirname;
const keys = 1_000;

export interface RunnersOptions {
  readonly kafka: KafkaCluster | undefined;
  /** For what is built. */
  readonly folder: string;
  readonly seconds: number;
  readonly setup: SubjectSetup & { readonly load: Load };
  /** Where the target's `ca` is written, for programs that read it from a file. */
  readonly caFile: string;
}

/** What a command prints in its last line. */
async function figuresOf([program, ...args]: readonly string[]): Promise<Row> {
  const { stdout } = await run(program!, args, { timeout: clientTimeoutMs });
  return JSON.parse(stdout.trim().split('\n').at(-1)!) as Row;
}

/** Each client in a process of its own, for one load on one topic. */
export class Runners {
  readonly #options: RunnersOptions;
  readonly hasGo = findProgram(programs.go) !== null;

  constructor(options: RunnersOptions) {
    this.#options = options;
  }

  commandOf({ subject, nodeFlags }: Client): string[] {
    if (subject === 'probe') return this.#probeCommand();
    const { setup, seconds } = this.#options;
    const args = [subject, JSON.stringify(setup), setup.load, `${seconds}`];
    return [process.execPath, ...nodeFlags, join(source, 'run-subject.ts'), ...args];
  }

  #probeCommand(): string[] {
    const { setup, seconds, caFile } = this.#options;
    const { bootstrap, topic, load, valueBytes, ca } = setup;
    const mode = load === 'enqueue' ? ['enqueue', '1'] : ['send', load];
    const args = [bootstrap[0]!, topic, ...mode, `${seconds}`, `${valueBytes}`, ...(ca === undefined ? [] : [caFile])];
    return [process.execPath, join(source, 'probe.mjs'), ...args];
  }

  /** Its values are random bytes, and have no keys. */
  async java(): Promise<Row> {
    const { kafka, seconds, setup } = this.#options;
    const { bootstrap, topic, valueBytes, compression = 'none' } = setup;
    if (!kafka) throw new Error("Java's tool needs a real Kafka.");
    const output = await kafka.runTool('org.apache.kafka.tools.ProducerPerformance', [
      '--topic',
      topic,
      '--num-records',
      `${Math.round((200_000 * seconds * 100) / Math.max(100, valueBytes))}`,
      '--record-size',
      `${valueBytes}`,
      '--throughput',
      '-1',
      '--producer-props',
      `bootstrap.servers=${bootstrap.join(',')}`,
      'acks=all',
      'enable.idempotence=true',
      `compression.type=${compression}`,
    ]);
    return { recordsPerSecond: Math.round(Number(/([\d.]+) records\/sec[^\n]*99th/.exec(output)?.[1])) };
  }

  async franzGo(): Promise<Row> {
    const { seconds, folder, setup } = this.#options;
    const { bootstrap, topic, valueBytes, partitions, compression = 'none' } = setup;
    const binary = join(folder, 'franz-go-load');
    if (!existsSync(binary)) {
      await run(await provideGo(), ['build', '-mod=mod', '-o', binary, '.'], {
        cwd: join(source, 'franz-go'),
        timeout: buildTimeoutMs,
      });
    }
    const keyCount = partitions === 1 ? 0 : keys;
    const args = [bootstrap.join(','), topic, `${Math.ceil(seconds)}`, `${valueBytes}`, `${keyCount}`, compression];
    return await figuresOf([binary, ...args]);
  }
}
