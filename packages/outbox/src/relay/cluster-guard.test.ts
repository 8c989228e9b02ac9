import { PGlite } from '@electric-sql/pglite';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createOutbox, guardCluster } from '../outbox.ts';

let db: PGlite;
let tables = 0;
beforeAll(async () => {
  db = await PGlite.create();
});
afterAll(() => db.close());

async function setUp() {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const table = `outbox_${++tables}`;
  await createOutbox({ db, table }).ensureSchema();
  const pass = (ms: number) => runtime.run({ untilMs: runtime.monotonicMs() + ms });
  /** `isCutOff` stands for a crash or an outage of the database. */
  const client = (clusterId: string | undefined, refresh = async () => {}) => {
    const self = { clusterId, isCutOff: false, statements: [] as string[] };
    const exec = async (sql: string) => {
      if (self.isCutOff) throw new Error('connection refused');
      self.statements.push(sql);
      return db.exec(sql);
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
  return { runtime, clients: `${table}_v3_clients`, pass, client, started };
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
    const { client, started } = await setUp();
    const first = await started('a', () => new Promise(() => {}));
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
    await runtime.runUntilSettled(starting, { untilMs: end === 'closes' ? 12_000 : 140_000 });
    expect(guard.mayRelay).toBe(true);
  });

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
