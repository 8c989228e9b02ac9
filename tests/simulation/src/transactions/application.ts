import {
  createProducer,
  SendonceError,
  type Transaction,
  type TransactionalProducer,
  TransactionError,
} from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { Rng } from '../rng.ts';
import { SimulatedProcess } from '../simulated-process.ts';
import { GroupMember } from './group-member.ts';
import type { TransactionEntry, WrittenRecord } from './transaction-ledger.ts';
import type { TransactionWorld } from './transaction-world.ts';

const quiet = { info: () => {}, warn: () => {} };

/** One process of the application. */
interface Running {
  readonly process: SimulatedProcess;
  /** Counts the application's processes. */
  readonly number: number;
  readonly member: GroupMember;
}

/**
 * Takes inputs in turn, and writes an output for each in the transaction that commits the input's offset. Its processes crash, freeze and are
 * replaced. All have one transactional id, which fences a process that wakes up; or they are members of a group and have ids of their own, so that only the
 * group's generation does.
 */
export class Application {
  readonly #world: TransactionWorld;
  readonly #name: string;
  readonly #rng: Rng;
  #processes = 0;
  /** How often a process was replaced that is still there. */
  #replacements = 0;
  /** Those that nobody killed have to come to their end. */
  readonly #runs: { readonly process: SimulatedProcess; readonly run: Promise<void> }[] = [];

  constructor(world: TransactionWorld, index: number) {
    this.#world = world;
    this.#name = `app-${index}`;
    const stream = world.runtime.fork(`application ${index}`);
    this.#rng = new Rng(() => stream.random());
  }

  async run(): Promise<void> {
    const { plan, coverage, trace } = this.#world;
    while (!this.#world.isOver) {
      const { process, transport, name, leave } = this.#start();
      await this.#pause(this.#rng.gapMs(plan.lifetimeMs));
      if (this.#world.isOver) return;
      const end = this.#rng.pick(['crash', 'crash', 'freeze', 'leave'] as const);
      coverage.add(`process: ${end}`);
      trace.note(name, () => `is to ${end}`);
      if (end === 'crash') {
        process.kill();
        await transport.close();
      } else if (end === 'freeze') {
        process.freeze(this.#rng.scale(100, 15_000));
        this.#replacements++;
      } else leave();
    }
  }

  /** Once the faults are over, whoever is left ends, and a new process can commit. */
  async finish(): Promise<void> {
    await Promise.all(this.#runs.filter(({ process }) => !process.isKilled).map(({ run }) => run));
    const last = this.#running();
    let producer = await this.#producer(last, this.#world.cluster.transport());
    for (let tries = 1; (await this.#transact(producer, last)) !== 'committed'; tries++) {
      if (tries === 20) {
        this.#world.report({
          property: 'once the faults are over, transactions commit',
          message: this.#name,
        });
        break;
      }
      if (producer.state === 'ready') continue;
      // The first request of a process that is gone, arriving late, fences whoever has the id by then.
      await producer.close();
      producer = await this.#producer(last, this.#world.cluster.transport());
    }
    await producer.close();
  }

  #running(): Running {
    const process = new SimulatedProcess(this.#world.runtime);
    return { process, number: ++this.#processes, member: new GroupMember(this.#world, process, this.#name) };
  }

  #start() {
    const running = this.#running();
    const { process, number } = running;
    const name = `${this.#name}/${number}`;
    const { cluster, network, report } = this.#world;
    const transport =
      network?.transport(process, { requestTimeoutMs: 1_000 }, report) ??
      cluster.transport({ connectTimeoutMs: 1_000, requestTimeoutMs: 1_000 });
    let isLeaving = false;
    const run = (async () => {
      const producer = await this.#producer(running, transport).catch((error: unknown) => {
        this.#world.trace.note(name, () => `did not come up: ${String(error)}`);
        return null;
      });
      if (producer === null) return;
      while (!(this.#world.isOver || isLeaving) && producer.state === 'ready') {
        await this.#transact(producer, running);
        await new Promise<void>((resolve) => process.runtime.schedule(this.#rng.gapMs(30), resolve));
      }
      this.#world.coverage.add(`process ends: ${producer.state}`);
      await producer.close();
    })();
    this.#runs.push({ process, run });
    return {
      process,
      transport,
      name,
      leave: () => {
        isLeaving = true;
      },
    };
  }

  #producer({ process }: Running, transport: ProtocolTransport): Promise<TransactionalProducer> {
    const { hasMembers, producer } = this.#world.plan;
    return createProducer(
      {
        ...producer,
        transport: process.wrapProtocol(transport),
        runtime: process.runtime,
        transactionalId: hasMembers ? `${this.#name}-${this.#replacements % 2}` : this.#name,
        logger: quiet,
      },
      { signal: process.signal },
    );
  }

  async #transact(producer: TransactionalProducer, running: Running): Promise<TransactionEntry['outcome']> {
    const { member, number } = running;
    const { coverage, entries, trace } = this.#world;
    const input = this.#rng.chance(0.6) ? await member.position() : null;
    const entry: TransactionEntry = {
      id: entries.length,
      application: this.#name,
      process: number,
      records: [],
      consumed: null,
      mayCommit: false,
      outcome: null,
    };
    entries.push(entry);
    try {
      await producer.transaction((tx) => this.#work(tx, entry, input, running));
      entry.outcome = 'committed';
    } catch (error) {
      entry.outcome = error instanceof TransactionError ? error.outcome : 'aborted';
      coverage.add(`failure: ${error instanceof TransactionError ? error.code : 'of the work'}`);
      if (error instanceof SendonceError && error.code === 'INTERNAL')
        this.#world.report({ property: 'no state is impossible', message: String(error.cause) });
      trace.note(`${this.#name}/${number}`, () => `transaction ${entry.id}: ${String(error)}`);
    }
    coverage.add(`outcome: ${entry.outcome}`);
    trace.note(`${this.#name}/${number}`, () => `transaction ${entry.id} is ${entry.outcome}`);
    return entry.outcome;
  }

  async #work(
    tx: Transaction,
    entry: TransactionEntry,
    input: number | null,
    { member, process }: Running,
  ): Promise<void> {
    const { partitions, recordsMax } = this.#world.plan;
    const write = async (value: string): Promise<void> => {
      const written: WrittenRecord = { value, partition: this.#rng.int(0, partitions - 1), offset: null };
      entry.records.push(written);
      const { offset } = await tx.send({ topic: 'out', partition: written.partition, value });
      written.offset = Number(offset);
    };
    if (input !== null) {
      entry.consumed = input;
      write(`${entry.id}:input ${input}`).catch(() => {});
      tx.consumed(member.metadata, [{ topic: 'in', partition: 0, offset: BigInt(input) }]);
    }
    const count = this.#rng.int(0, recordsMax);
    for (let index = 0; index < count; index++) {
      const written = write(`${entry.id}:${index}`);
      if (this.#rng.chance(0.2)) await written;
      // A send that fails is for the transaction to notice.
      else written.catch(() => {});
      if (this.#rng.chance(0.1)) await new Promise<void>((go) => process.runtime.schedule(this.#rng.gapMs(50), go));
    }
    if (this.#rng.chance(0.1)) throw new Error('The work failed.');
    entry.mayCommit = true;
  }

  #pause(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.#world.runtime.schedule(durationMs, resolve));
  }
}
