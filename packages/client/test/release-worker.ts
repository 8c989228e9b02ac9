/** A service that runs on this release and on the last one: orders are charged and become invoices, and those become entries of a ledger. */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { createClient } from '@sendonce/client';
import pg from 'pg';

export interface WorkerSettings {
  readonly release: string;
  readonly url: string;
  readonly brokers: readonly string[] | string;
  readonly prefix: string;
  readonly concurrency: number;
}

/**
 * `settle` stops ordering, and `replay` reads every event again. Both are confirmed when all is handled. `hold` is confirmed when a handler
 * hangs between its recorded calls, a failure and a result, and its invoice.
 */
export type WorkerCommand = 'hold' | 'settle' | 'replay' | 'close';

const { release, url, brokers, prefix, concurrency } = JSON.parse(process.argv[2]!) as WorkerSettings;
const [orders, invoices] = [`${prefix}-orders`, `${prefix}-invoices`];
const partitions = [0, 1, 2, 3];
const pool = new pg.Pool({ connectionString: url });
const sendonce = await createClient({
  kafka: { brokers },
  postgres: pool,
  relay: { leaseMs: 2_000 },
  logger: ({ level, code }) => void (level === 'warn' && process.send!({ warning: code })),
});
await sendonce.ensureTopics({
  [orders]: { partitions: partitions.length },
  [invoices]: { partitions: partitions.length },
});

// The provider logs every request, and responds differently to each.
const provider = new pg.Pool({ connectionString: url });
async function charge(id: string, idempotencyKey: string): Promise<{ receipt: string }> {
  const receipt = randomUUID();
  await provider.query('INSERT INTO charges VALUES ($1, $2, $3, $4)', [id, release, receipt, idempotencyKey]);
  return { receipt };
}

function refuse(): never {
  throw Object.assign(new Error(randomUUID()), { status: 402 });
}

let isHolding = false;
let held: { id: string; receipt: string } | null = null;
let calling = 0;
const hang = () => new Promise<never>(() => {});
const group = { groupProtocol: 'classic', sessionTimeoutMs: 6_000, heartbeatIntervalMs: 500 } as const;
const billing = await sendonce.consume({
  ...group,
  groupId: `${prefix}-billing`,
  topics: [orders],
  concurrency,
  async handle({ key }, { call, client, publish }) {
    const id = String(key);
    if (held !== null) await hang();
    let receipt: string;
    calling++;
    try {
      const refusal = await call('first provider', refuse).catch((error) =>
        error.status === 402 ? error.message : Promise.reject(error),
      );
      const charged = await call('charge', ({ idempotencyKey }) => charge(id, idempotencyKey));
      receipt = `${refusal} ${charged.receipt}`;
      if (isHolding) held = { id, receipt };
    } finally {
      // The kill must not interrupt another handler's first call, which would rightly be reported as unsettled.
      if (--calling === 0 && held !== null) process.send!({ done: 'hold', held });
    }
    if (isHolding) await hang();
    await client.query('INSERT INTO invoices VALUES ($1, $2, $3)', [id, release, receipt]);
    await publish({ topic: invoices, key, value: 'invoiced' });
  },
});
const ledger = await sendonce.consume({
  ...group,
  groupId: `${prefix}-ledger`,
  topics: [invoices],
  messagesPerTransaction: 10,
  handle: ({ key }, { client }) => client.query('INSERT INTO ledger VALUES ($1, $2)', [String(key), release]),
});

let isOrdering = true;
const ordering = (async () => {
  while (isOrdering) {
    const id = randomUUID();
    const event = { topic: orders, key: id, value: 'ordered', idempotencyKey: id };
    await sendonce.transaction(async ({ client, publish }) => {
      await client.query('INSERT INTO orders VALUES ($1, $2)', [id, release]);
      await publish([event, event]);
    });
    // Orders also pile up during each rebalance, and all are read twice more.
    await delay(100);
  }
})();

process.on('message', async (command: WorkerCommand) => {
  isHolding = command === 'hold';
  if (isHolding) return;
  isOrdering = false;
  await ordering;
  if (command === 'close') return sendonce.close().then(() => process.exit());
  for (const partition of command === 'replay' ? partitions : []) {
    await billing.seek({ topic: orders, partition, to: 'earliest' });
    await ledger.seek({ topic: invoices, partition, to: 'earliest' });
  }
  await sendonce.idle({ timeoutMs: 90_000 });
  process.send!({ done: command });
});
process.on('disconnect', () => process.exit(1));
