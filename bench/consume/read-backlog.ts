import { watchForFetch } from './first-fetch.ts';
import { type Backlog, checkerOf } from './numbering.ts';
import type { ConsumeSetup, Start } from './subjects.ts';

export interface ReadRequest {
  readonly setup: ConsumeSetup;
  readonly backlog: Backlog;
  /** After this time, a client that has not reached the end is stopped. */
  readonly limitMs: number;
}

export interface Reading {
  readonly records: number;
  readonly recordsPerSecond: number;
  readonly cpuNsPerRecord: number;
  /** The process's peak resident memory. */
  readonly rssMiB: number;
  readonly timedFrom: 'first fetch' | 'first record';
}

/** Reading the clock for every small record would slow the fastest clients down. A timer would not run while a client is busy. */
const bytesPerClockReading = 100_000;
/** A client that runs out of time may have just decoded a large response, and gets this long to deliver it. */
const graceMs = 100;

function startMeter(timedFrom: Reading['timedFrom']): { readonly startedMs: number; read(records: number): Reading } {
  const [startedMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  return {
    startedMs,
    read(records) {
      const { user, system } = process.cpuUsage(cpuBefore);
      return {
        records,
        recordsPerSecond: (1_000 * records) / (performance.now() - startedMs),
        cpuNsPerRecord: (1_000 * (user + system)) / records,
        rssMiB: process.resourceUsage().maxRSS / 1024,
        timedFrom,
      };
    },
  };
}

/** Reads a backlog once, and rejects if a record is wrong. The handler turns each value into text, because kafka-ts does that unasked. */
export async function readBacklog(start: Start, { setup, backlog, limitMs }: ReadRequest): Promise<Reading> {
  const ended = Promise.withResolvers<Reading | Error>();
  const faultOf = checkerOf(backlog);
  const recordsPerClockReading = Math.ceil(bytesPerClockReading / backlog.valueBytes);
  let meter: ReturnType<typeof startMeter> | null = null;
  let records = 0;
  let lateReading: Reading | null = null;
  const noteLateRecord = (): void => {
    if (lateReading === null) setTimeout(() => ended.resolve(lateReading!), graceMs);
    lateReading = meter!.read(records);
  };
  using _watch = watchForFetch(() => {
    meter ??= startMeter('first fetch');
  });
  const stop = await start(setup, (value) => {
    meter ??= startMeter('first record');
    const fault = faultOf(value?.toString() ?? '');
    if (fault !== null) ended.resolve(new Error(fault));
    else if (++records === backlog.records) ended.resolve(meter.read(records));
    else if (records % recordsPerClockReading === 0 && performance.now() - meter.startedMs > limitMs) noteLateRecord();
  });
  const result = await ended.promise;
  await stop();
  if (result instanceof Error) throw result;
  return result;
}
