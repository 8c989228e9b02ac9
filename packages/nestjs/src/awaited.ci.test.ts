/** The client must be able to prove that a run awaits the statements that Nest makes for it. Otherwise handlers take turns. */
import { setImmediate } from 'node:timers/promises';
import { type NestInterceptor, Scope, UseGuards, UseInterceptors, UsePipes } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { createClient, joined } from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { from, lastValueFrom, of } from 'rxjs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { SendonceStrategy } from './index.ts';
import { controller, type Handler, onEvent, serve } from './nest.testkit.ts';

let server: PostgresService;
let postgres: Pool;
let db: Pool;
beforeAll(async () => {
  server = await startPostgres();
  postgres = new Pool({ connectionString: server.url });
  db = joined(postgres);
  await postgres.query('CREATE TABLE invoices (id text)');
});
afterAll(async () => {
  await postgres.end();
  await server.close();
});

const insert = () => db.query("INSERT INTO invoices VALUES ('a')");
async function read<T>(result: T): Promise<T> {
  await setImmediate();
  await db.query('TABLE invoices');
  return result;
}
const invoice: Handler = async () => {
  await read(null);
  await insert();
};

async function outcomeOf(...controllers: ReturnType<typeof controller>[]) {
  await postgres.query('TRUNCATE invoices');
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, 'orders.reply': {}, dlq: {} } });
  const warnings: unknown[] = [];
  const client = await createClient({
    kafka,
    postgres,
    logger: ({ level, code }) => void (level === 'warn' && warnings.push(code)),
  });
  onTestFinished(() => client.close());
  const strategy = new SendonceStrategy({ client, groupId: crypto.randomUUID(), deadLetterTopic: 'dlq', attempts: 1 });
  const app = await serve({ controllers }, strategy);
  await app.listen();
  const headers = { kafka_correlationId: '1', kafka_replyTopic: 'orders.reply', kafka_replyPartition: '0' };
  await client.publish({ topic: 'orders', value: 'a', headers });
  await client.idle();
  await app.close();
  const replies = kafka.records('orders.reply').map(({ value }) => String(value));
  return { warnings, invoices: (await postgres.query('TABLE invoices')).rows.length, replies };
}

const intercepting = (intercept: NestInterceptor['intercept']) => UseInterceptors({ intercept });
const passing = intercepting((_, next) => next.handle());
const guarded = UseGuards({ canActivate: () => read(true) });
const piped = UsePipes({ transform: read });

test.each<[string, Handler, MethodDecorator[], Scope?]>([
  ['a method', invoice, []],
  ['a method behind interceptors', invoice, [passing, passing]],
  ['a method that returns its query', insert, [passing]],
  ['a request-scoped method', invoice, [passing], Scope.REQUEST],
  [
    'a method that an interceptor awaits',
    invoice,
    [intercepting(async (_, next) => of(await lastValueFrom(next.handle())))],
  ],
  ['a guard and a pipe', invoice, [guarded, piped]],
  ['a guard and a pipe beside an interceptor', invoice, [guarded, piped, passing]],
  ['an async interceptor', invoice, [passing, intercepting(async (_, next) => (await read(next)).handle())]],
])('the statements of %s count as awaited', async (_, handler, decorators, scope) => {
  const outcome = await outcomeOf(controller(handler, [onEvent('orders'), ...decorators], scope));
  expect(outcome).toEqual({ warnings: [], invoices: 1, replies: [] });
});

test('the statements of several handlers of a topic count as awaited', async () => {
  const controllers = [[], [passing]].map((more) => controller(invoice, [onEvent('orders'), ...more]));
  expect(await outcomeOf(...controllers)).toEqual({ warnings: [], invoices: 2, replies: [] });
});

test('a request’s statements count as awaited, and its replies are no direct sends', async () => {
  const answer: Handler = async (...args) => {
    await invoice(...args);
    return of('first', 'last');
  };
  const outcome = await outcomeOf(controller(answer, [MessagePattern('orders'), passing]));
  expect(outcome).toEqual({ warnings: [], invoices: 1, replies: ['first', 'last'] });
});

test('a statement that only an Observable awaits cannot be proved', async () => {
  const outcome = await outcomeOf(controller(() => from(insert()), [onEvent('orders'), passing]));
  expect(outcome).toEqual({ warnings: ['SENDONCE_TAKING_TURNS'], invoices: 1, replies: [] });
});
