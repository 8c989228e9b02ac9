import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { GCProfiler, getHeapSpaceStatistics, getHeapStatistics, type HeapSpaceStatistics } from 'node:v8';
import pg from 'pg';

/** What a service has used in one turn, its background work included. */
export interface Costs {
  readonly seconds: number;
  readonly roundTrips: number;
  readonly statements: number;
  /** On the JavaScript heap. */
  readonly allocatedBytes: number;
  /** Of those, what has reached the old generation, where only a full collection frees it. */
  readonly promotedBytes: number;
  readonly nodeCpuSeconds: number;
  readonly postgresCpuSeconds: number;
  /** The WAL that the whole server has written. */
  readonly walBytes: number;
  /** The peak since the process started. */
  readonly rssMiB: number;
}

const observerName = 'observer';

/** Opens a connection whose work is not counted. */
export async function connectObserver(url: string): Promise<pg.Client> {
  const observer = new pg.Client({ connectionString: url, application_name: observerName });
  await observer.connect();
  return observer;
}

/** Whose CPU time counts as Postgres's: that of the database's connections, or of all the server's processes, such as its WAL writer. */
type Scope = 'database' | 'server';

/** Only listens to the pools' connections: a wrapped `query` would make sendonce take a slower route. */
export class Meter {
  readonly #observer: pg.Client;
  readonly #scope: Scope;
  #roundTrips = 0;
  #statements = 0;

  constructor(observer: pg.Client, scope: Scope) {
    this.#observer = observer;
    this.#scope = scope;
  }

  watch(pool: pg.Pool): pg.Pool {
    return pool.on('connect', ({ connection }) => {
      const socket = connection.stream as Socket;
      let written = socket.bytesWritten;
      socket.prependListener('data', () => {
        if (socket.bytesWritten > written) this.#roundTrips++;
        written = socket.bytesWritten;
      });
      connection.on('commandComplete', () => this.#statements++);
    });
  }

  async measure(turn: () => Promise<void>): Promise<Costs> {
    const postgresBefore = await this.#postgresCpuSeconds();
    const walBefore = await this.#walBytes();
    this.#roundTrips = this.#statements = 0;
    const allocations = countAllocations();
    const [nodeBefore, startMs] = [process.cpuUsage(), performance.now()];
    await turn();
    const { user, system } = process.cpuUsage(nodeBefore);
    return {
      seconds: (performance.now() - startMs) / 1_000,
      roundTrips: this.#roundTrips,
      statements: this.#statements,
      ...allocations(),
      nodeCpuSeconds: (user + system) / 1e6,
      postgresCpuSeconds: (await this.#postgresCpuSeconds()) - postgresBefore,
      walBytes: (await this.#walBytes()) - walBefore,
      rssMiB: process.resourceUsage().maxRSS / 1024,
    };
  }

  async #walBytes(): Promise<number> {
    return Number((await this.#observer.query("SELECT pg_current_wal_insert_lsn() - '0/0' AS bytes")).rows[0].bytes);
  }

  /** A shared server cannot tell whose connection has ended, so there the service's pool must close none. */
  async #postgresCpuSeconds(): Promise<number> {
    const { rows } = await this.#observer.query<{ pid: number }>(
      `SELECT pid FROM pg_stat_activity
       WHERE application_name <> $1 AND ($2 OR datname = current_database() AND backend_type = 'client backend')`,
      [observerName, this.#scope === 'server'],
    );
    const ended = this.#scope === 'server' ? cpuSecondsOfEndedSiblings(rows[0]!.pid) : 0;
    return rows.reduce((total, { pid }) => total + cpuSecondsOf(pid), ended);
  }
}

/** Returns the CPU time of the server's processes that have ended, which Linux adds to their parent's in ticks of 10 ms. */
function cpuSecondsOfEndedSiblings(pid: number): number {
  // The fields are numbered as in proc(5). The second is a name in brackets, which may contain spaces.
  const field = (of: number, number: number): number =>
    Number(readFileSync(`/proc/${of}/stat`, 'latin1').split(') ').at(-1)!.split(' ')[number - 3]);
  const parent = field(pid, 4);
  return (field(parent, 16) + field(parent, 17)) / 100;
}

/** Reads the scheduler's nanoseconds, because the ticks of 10 ms in `/proc/PID/stat` are too coarse for a lightly loaded backend. */
function cpuSecondsOf(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'latin1'), 10) / 1e9;
}

/** The growth of the heap, and of its old generation, plus what collections have freed there, until the result is called. */
function countAllocations(): () => Pick<Costs, 'allocatedBytes' | 'promotedBytes'> {
  const oldNow = (): number =>
    getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')!.space_used_size;
  const oldIn = (spaces: readonly HeapSpaceStatistics[]): number =>
    spaces.find(({ spaceName }) => spaceName === 'old_space')!.spaceUsedSize;
  const profiler = new GCProfiler();
  profiler.start();
  const [before, oldBefore] = [getHeapStatistics().used_heap_size, oldNow()];
  return () => {
    let allocatedBytes = getHeapStatistics().used_heap_size - before;
    let promotedBytes = oldNow() - oldBefore;
    for (const { gcType, beforeGC, afterGC } of profiler.stop().statistics) {
      allocatedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
      if (gcType === 'MarkSweepCompact')
        promotedBytes += oldIn(beforeGC.heapSpaceStatistics) - oldIn(afterGC.heapSpaceStatistics);
    }
    return { allocatedBytes, promotedBytes };
  };
}
