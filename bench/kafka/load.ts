import { setTimeout as delay } from 'node:timers/promises';

/** What a client under test offers. `send` resolves at the acknowledgement. */
export interface Subject {
  send(): Promise<unknown>;
  /** Sends that many records in one call. */
  sendArray(length: number): Promise<unknown>;
  /** Hands over one record; returns a promise when the caller must wait. Where a client has no such call, absent. */
  enqueue?(): Promise<unknown> | undefined;
  /** Records acknowledged so far by what `enqueue` took. */
  acknowledged?(): number;
  flush?(): Promise<unknown>;
  close(): Promise<unknown>;
}

export interface Figures {
  readonly recordsPerSecond: number;
  readonly acknowledged: number;
  readonly refused: number;
  readonly cpuNsPerRecord: number;
  /** The most that the process ever held. */
  readonly rssMiB: number;
  /** The median and the 99th percentile, for few callers or a fixed rate. */
  readonly latencyUs?: number;
  readonly p99LatencyUs?: number;
}

/**
 * `'10'`: callers that each await their record. `'4x500'`: callers that each await an array of 500 records. `'5000/s'`: a fixed rate, whatever
 * the latency. `'enqueue'`: one loop that does not wait.
 */
export type Load = `${number}` | `${number}x${number}` | `${number}/s` | 'enqueue';

/** With more callers, keeping every latency would slow the fastest client down. */
const timedCallersMax = 100;
const recordsPerTurn = 1_000;
const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

interface Tally {
  acknowledged: number;
  refused: number;
  readonly latenciesMs: number[];
}

async function enqueueUntil(endMs: number, subject: Subject, tally: Tally): Promise<void> {
  if (!subject.enqueue || !subject.flush || !subject.acknowledged)
    throw new Error('This client can only send and wait.');
  const acknowledgedBefore = subject.acknowledged();
  while (performance.now() < endMs) {
    for (let i = 0; i < recordsPerTurn; i++) await subject.enqueue();
    await turn();
  }
  await subject.flush();
  tally.acknowledged = subject.acknowledged() - acknowledgedBefore;
}

interface Caller {
  readonly recordsPerCall: number;
  readonly isTimed: boolean;
}

async function callUntil(endMs: number, subject: Subject, tally: Tally, caller: Caller): Promise<void> {
  const { recordsPerCall, isTimed } = caller;
  let nowMs = performance.now();
  while (nowMs < endMs) {
    try {
      await (recordsPerCall === 1 ? subject.send() : subject.sendArray(recordsPerCall));
      tally.acknowledged += recordsPerCall;
    } catch {
      tally.refused += recordsPerCall;
    }
    const beforeMs = nowMs;
    nowMs = performance.now();
    if (isTimed) tally.latenciesMs.push(nowMs - beforeMs);
  }
}

/** Latency counts from when a record was due, so a client that blocks the event loop is charged for it. */
async function sendAtRateUntil(endMs: number, subject: Subject, tally: Tally, perSecond: number): Promise<void> {
  const sends: Promise<unknown>[] = [];
  const send = (dueMs: number): Promise<unknown> =>
    subject.send().then(
      () => {
        tally.acknowledged++;
        tally.latenciesMs.push(performance.now() - dueMs);
      },
      () => tally.refused++,
    );
  for (let dueMs = performance.now(); dueMs < endMs; await delay(1)) {
    const untilMs = Math.min(endMs, performance.now());
    for (; dueMs <= untilMs; dueMs += 1_000 / perSecond) sends.push(send(dueMs));
  }
  await Promise.all(sends);
}

export async function measure(subject: Subject, load: Load, seconds: number): Promise<Figures> {
  const before = process.cpuUsage();
  const startedMs = performance.now();
  const endMs = startedMs + seconds * 1000;
  const tally: Tally = { acknowledged: 0, refused: 0, latenciesMs: [] };
  const size = Number.parseInt(load, 10);
  const caller: Caller = { recordsPerCall: Number(load.split('x')[1] ?? 1), isTimed: size <= timedCallersMax };
  if (load === 'enqueue') await enqueueUntil(endMs, subject, tally);
  else if (load.endsWith('/s')) await sendAtRateUntil(endMs, subject, tally, size);
  else await Promise.all(Array.from({ length: size }, () => callUntil(endMs, subject, tally, caller)));
  const elapsedMs = performance.now() - startedMs;
  const { user, system } = process.cpuUsage(before);
  const { acknowledged, refused, latenciesMs } = tally;
  const latencyUs = (share: number): number => Math.round(quantile(latenciesMs, share) * 1000);
  return {
    recordsPerSecond: Math.round(acknowledged / (elapsedMs / 1000)),
    acknowledged,
    refused,
    cpuNsPerRecord: Math.round(((user + system) * 1000) / Math.max(1, acknowledged)),
    rssMiB: Math.round(process.resourceUsage().maxRSS / 1024),
    ...(latenciesMs.length > 0 && { latencyUs: latencyUs(0.5), p99LatencyUs: latencyUs(0.99) }),
  };
}

export const quantile = (figures: readonly number[], share: number): number =>
  figures.toSorted((a, b) => a - b)[Math.floor(figures.length * share)] ?? Number.NaN;

/** Several windows of a second in a row; the one with the most records counts, since others use the machine, too. */
export async function measureBest(subject: Subject, load: Load, seconds: number): Promise<Figures> {
  let best: Figures | undefined;
  for (let passed = 0; passed < seconds; passed++) {
    const figures = await measure(subject, load, 1);
    if (figures.recordsPerSecond >= (best?.recordsPerSecond ?? 0)) best = figures;
  }
  return best!;
}
