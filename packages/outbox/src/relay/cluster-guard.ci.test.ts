import { PGlite } from '@electric-sql/pglite';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createOutbox, guardCluster } from '../outbox.ts';

let db: PGlite;
let tables = 0;
beforeAll(async () => {
  db = await PGlite.create();
});
afterAll(() => db.close());

async function setUp() {
  const runtime = createSimulatedRuntime({ seed: 1 });
  // PGlite reads the time from `Date`, so rows grow old in virtual time.
  const startedAtMs = Date.now();
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => Math.round(startedAtMs + runtime.monotonicMs()));
  onTestFinished(() => clock.mockRestore());
  const table = `outbox_${++tables}`;
  await createOutbox({ db, table }).ensureSchema();
  const pass = (ms: number) => runtime.run({ untilMs: runtime.monotonicMs() + ms });
  /** `isCutOff` stands for a crash or an outage of the database, and `delayMs` is the time that a statement takes. */
  const client = (clusterId: string | undefined, refresh = async () => {}) => {
    const self = { clusterId, isCutOff: false, delayMs: 0, statements: [] as string[] };
    const travel = async () => {
      if (self.delayMs > 0) await new Promise<void>((resolve) => runtime.schedule(self.delayMs / 2, resolve));
    };
    const exec = async (sql: string) => {
      if (self.isCutOff) throw new Error('connection refused');
      self.statements.push(sql);
      await travel();
      const result = await db.exec(sql);
      await travel();
      return result;
    };
    const cluster = { id: () => self.clusterId, refresh };
    const guard = guardCluster(createOutbox({ db: { exec }, table }), { cluster, runtime, log() {} });
    return Object.assign(self, { guard, start: () => runtime.runUntilSettled(guard.start()) });
  };
  const started = async (...given: Parameters<typeof client>) => {
    const created = client(...given);
    await created.start();
    return created;
  };
  /** A refresh that gets no response, and fails when the transport's timeouts have passed. */
  const noResponse = () =>
    new Promise<void>((_, reject) => runtime.schedule(90_000, () => reject(new Error('timed out'))));
  return { runtime, clients: `${table}_v3_clients`, pass, noResponse, client, started };
}

describe('O5: the cluster guard', () => {
  it('only reads while nothing changes', async () => {
    const { pass, started } = await setUp();
    const [first] = [await started('a'), await started('a')];
    first.statements.length = 0;
    await pass(10_500);
    expect(first.statements).toHaveLength(10);
    expect(first.statements.join()).not.toMatch(/INSERT|UPDATE|DELETE/);
  });

  it('replaces the cluster of a crashed client after six seconds, and at once if that was long ago', async () => {
    const { runtime, clients, started } = await setUp();
    (await started('a')).isCutOff = true;
    const second = await started('b');
    expect([second.guard.mayRelay, Math.round(runtime.monotonicMs() / 1_000)]).toEqual([true, 6]);
    second.isCutOff = true;
    await db.exec(`UPDATE ${clients} SET confirmed_at = now() - interval '1 hour'`);
    const third = await started('c');
    expect([third.guard.mayRelay, Math.round(runtime.monotonicMs() / 1_000)]).toEqual([true, 6]);
  });

  it('keeps the cluster of a client whose Kafka does not respond', async () => {
    const { noResponse, client, started } = await setUp();
    const first = await started('a', noResponse);
    await expect(client('b').start()).rejects.toMatchObject({ code: 'CLUSTER_MISMATCH' });
    expect(first.guard.mayRelay).toBe(true);
  });

  it('accepts a replaced cluster, although a running client takes 25 s to learn of it', async () => {
    const { runtime, started } = await setUp();
    const first = await started('a', async () => {
      await new Promise<void>((resolve) => runtime.schedule(25_000, resolve));
      first.clusterId = 'b';
    });
    const second = await started('b');
    expect([first.guard.mayRelay, second.guard.mayRelay]).toEqual([true, true]);
  });

  it('has a running client refuse events at once while another postpones its confirmation', async () => {
    const { pass, started } = await setUp();
    await started('a', () => new Promise(() => {}));
    const other = await started(undefined);
    other.clusterId = 'b';
    await pass(6_000);
    expect(other.guard.refusal).toMatchObject({ code: 'CLUSTER_MISMATCH' });
  });

  it.each(['closes', 'crashes'])('replaces the cluster of a client that %s while it waits for Kafka', async (end) => {
    const { runtime, pass, client, started } = await setUp();
    const first = await started('a', () => new Promise(() => {}));
    const { guard } = client('b');
    const starting = guard.start();
    await pass(10_000);
    if (end === 'closes') await runtime.runUntilSettled(first.guard.close(), { untilMs: 11_000 });
    else first.isCutOff = true;
    await runtime.runUntilSettled(starting, { untilMs: end === 'closes' ? 12_000 : 200_000 });
    expect(guard.mayRelay).toBe(true);
  });

  it.each([3_000, 29_000])('keeps the cluster of a client whose statements take %i ms', async (delayMs) => {
    const { runtime, pass, client, started } = await setUp();
    const first = client('a');
    first.delayMs = delayMs;
    await first.start();
    // Each start meets the slow client at another point of its poll, and the last one after its first mark has expired.
    for (let start = 0; start < 3; start++) {
      const second = client('b');
      await expect(second.start()).rejects.toMatchObject({ code: 'CLUSTER_MISMATCH' });
      await runtime.runUntilSettled(second.guard.close());
      await pass(start * 200_000 + delayMs * 0.4);
    }
    expect([first.guard.mayRelay, (await started('a')).guard.mayRelay]).toEqual([true, true]);
  });

  it('keeps a running client refused beside one that has become slow, and only reads meanwhile', async () => {
    const { pass, started } = await setUp();
    const [first, other] = [await started('a'), await started(undefined)];
    first.delayMs = 10_000;
    await pass(25_000);
    first.statements.length = 0;
    await pass(20_000);
    expect(first.statements.join()).not.toMatch(/INSERT|UPDATE|DELETE/);
    other.clusterId = 'b';
    for (let second = 0; second < 50; second++) {
      await pass(1_000);
      expect([first.guard.mayRelay, other.guard.mayRelay]).toEqual([true, false]);
    }
    expect(other.guard.refusal).toMatchObject({ code: 'CLUSTER_MISMATCH' });
  });

  it('accepts a replaced cluster beside a client whose statements are slow', async () => {
    const { client, started } = await setUp();
    const first = client('a', async () => {
      first.clusterId = 'b';
    });
    first.delayMs = 10_000;
    await first.start();
    expect((await started('b')).guard.mayRelay).toBe(true);
  });

  it.each(['closed', 'crashed three minutes ago', 'became fast before it crashed'])(
    'replaces the cluster of a slow client that %s',
    async (end) => {
      const { runtime, pass, client } = await setUp();
      const first = client('a');
      first.delayMs = 3_000;
      await first.start();
      first.delayMs = 0;
      if (end === 'closed') await runtime.runUntilSettled(first.guard.close());
      else if (end === 'became fast before it crashed') await pass(62_000);
      first.isCutOff = true;
      if (end === 'crashed three minutes ago') await pass(180_000);
      const { guard } = client('b');
      await runtime.runUntilSettled(guard.start(), { untilMs: runtime.monotonicMs() + 7_000 });
      expect(guard.mayRelay).toBe(true);
    },
  );

  it('keeps refusing through a rolling deploy of the others, and a long outage of the database', async () => {
    const { runtime, clients, pass, started } = await setUp();
    const old = await started('a');
    const other = await started(undefined);
    other.clusterId = 'b';
    await pass(3_000);
    const deployed = await started('a');
    await runtime.runUntilSettled(old.guard.close());
    await pass(10_000);
    expect(other.guard).toMatchObject({ mayRelay: false, refusal: { code: 'CLUSTER_MISMATCH' } });

    [deployed.isCutOff, other.isCutOff] = [true, true];
    await pass(60_000);
    await db.exec(`UPDATE ${clients} SET confirmed_at = now() - interval '1 hour'`);
    other.isCutOff = false;
    await pass(4_000);
    deployed.isCutOff = false;
    await pass(10_000);
    expect([deployed.guard.mayRelay, other.guard.mayRelay]).toEqual([true, false]);
  });
});
