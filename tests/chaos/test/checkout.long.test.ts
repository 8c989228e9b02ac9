/**
 * Each service of the checkout example is killed twice under traffic, in the middle of a step (see checkout/kills.testkit.ts). Orders, money
 * and stock must then add up. A second run has two planted bugs, which the audit must find.
 */
import { expect, type TestContext, test } from 'vitest';
import type { PlantedBug } from '../checkout/deployment.testkit.ts';
import { type CheckoutReport, runCheckoutChaos } from '../checkout/run.testkit.ts';

/** Runs the services, and stops them with the test, even if that times out. */
function run({ onTestFinished }: TestContext, planted: readonly PlantedBug[]): Promise<CheckoutReport> {
  const started = new AsyncDisposableStack();
  onTestFinished(() => started.disposeAsync());
  return runCheckoutChaos(started, planted);
}

const timeout = 900_000;

test.concurrent('the checkout example’s money and stock add up after each service is killed under traffic', {
  timeout,
}, async (context) => {
  const { findings, figures } = await run(context, []);
  console.log(JSON.stringify(figures));
  expect(findings).toEqual({ orders: [], money: [], stock: [] });
  expect(figures.refunded).toBeGreaterThan(0);
});

/** Both bugs are harmless until a process dies in the middle of a step. */
const bugs: PlantedBug[] = [
  ['payment.ts', 'const request = {', `const request = { headers: { 'Idempotency-Key': id + process.pid },`],
  [
    'stock.ts',
    'const take =',
    `import { Pool } from 'pg'; import { outside } from 'sendonce'; const own = new Pool({ connectionString: process.env.DATABASE_URL });
    const queryOutside = (sql, values) => outside(() => own.query(sql, values)); const take =`,
  ],
  ['stock.ts', 'client.query<{ price: number }>(take', 'queryOutside(take'],
];

test.concurrent('the kills expose a charge without its call key, and a write outside the handler’s transaction', {
  timeout,
}, async (context) => {
  const { findings } = await run(context, bugs);
  console.log(JSON.stringify(findings));
  expect(findings.money).toContainEqual(expect.stringMatching(/"amounts":\[(\d+),\1\b/));
  expect(findings.stock).toEqual([expect.stringContaining('available pens')]);
  expect(findings.orders).toEqual([]);
});
