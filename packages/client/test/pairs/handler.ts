/** The service's handler calls a provider, writes a row and publishes a follow-up. Only then does it fail, so that a retry could repeat all three. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Kysely, PostgresDialect } from 'kysely';
import type { Pool } from 'pg';
import { z } from 'zod';
import {
  type Client,
  type ConsumerMessage,
  defineTopic,
  type HandlerContext,
  joined,
  type SqlClient,
  UnprocessableError,
} from '../../src/index.ts';
import type { Row } from './dimensions.ts';
import { attempts, type PlannedEvent } from './events.ts';
import { codec, type Fields } from './formats.ts';
import type { World } from './world.ts';

export type Message = ConsumerMessage<unknown>;
/** A batch's context has no `call`. */
type Context = Pick<HandlerContext, 'attempt' | 'client' | 'publish' | 'cancel'> &
  Partial<Pick<HandlerContext, 'call'>>;
type Tables = Record<string, { name: string; amount: number }>;

const hourMs = 3_600_000;
const uniqueViolation = '23505';
const issued = z.object({ name: z.string(), currency: z.string().default('EUR') });

export function handlerOf(row: Row, world: World, sendonce: Client, pool: Pool) {
  const { seen, schema } = world;
  const db =
    row.write === 'joined'
      ? joined(new Kysely<Tables>({ dialect: new PostgresDialect({ pool: joined(pool) }) }))
      : null;
  const invoices = defineTopic(world.followUpTopic, { events: { issued }, codec });
  let hang: PromiseWithResolvers<void> | null = null;

  function charge({ name, course }: PlannedEvent, idempotencyKey: string): void {
    const refusals = world.refusals.get(name) ?? 0;
    if (course === 'outage' && refusals < attempts) {
      world.refusals.set(name, refusals + 1);
      throw Object.assign(new Error('Planned: outage'), { code: 'ECONNREFUSED', retriable: true });
    }
    seen.calls.push({ name, idempotencyKey });
  }

  async function write(client: SqlClient, name: string, amount: number): Promise<unknown> {
    const table: string = `${schema}.effects`;
    const insert = (sql: SqlClient) => sql.query(`INSERT INTO ${table} (name, amount) VALUES ($1, $2)`, [name, amount]);
    if (db) return db.transaction().execute((tx) => tx.insertInto(table).values({ name, amount }).execute());
    if (row.write === 'inner') return sendonce.transaction((inner) => insert(inner.client));
    if (row.write === 'autosave') {
      await client.query(`INSERT INTO ${schema}.taken VALUES (1)`).catch((error) => {
        if (error.code !== uniqueViolation) throw error;
      });
    }
    return insert(client);
  }

  async function followUp(name: string, message: Message, { publish, cancel }: Context): Promise<void> {
    const event = { topic: world.followUpTopic, key: name, value: { name } };
    const options = row.delivery === 'batch' ? { message } : undefined;
    if (row.publish === 'context') await publish(event, options);
    if (row.publish === 'service') await sendonce.publish(event, options);
    if (row.publish === 'copiedHeaders') await publish({ ...event, headers: message.headers }, options);
    if (row.publish === 'codec') await publish(invoices.event('issued', { name }, { key: name }), options);
    if (row.publish === 'delayed') {
      const idempotencyKey = `cancelled-${name}`;
      await publish({ ...event, delayMs: hourMs }, options);
      await publish({ ...event, delayMs: hourMs, key: 'cancelled', idempotencyKey }, options);
      seen.cancels.push({ name, wasPending: await cancel(idempotencyKey) });
    }
  }

  function failAsPlanned({ course }: PlannedEvent, attempt: number): void {
    if (course === 'refused' && world.stage !== 'replayed')
      throw new UnprocessableError('Planned: refused, secret', { code: 'REFUSED' });
    if (world.stage !== 'buggy') return;
    if (course === 'poison') throw new Error('Planned: bug, secret');
    // A batch or a shared transaction runs again before it counts an attempt, so this failure goes by the attempt and not by the run.
    if (course === 'flaky' && attempt === 1) throw new Error('Planned: transient, secret');
  }

  /** The first run waits until sendonce has given up on it and started another. It then throws, so that its batch does no late work. */
  async function hangUntilRerun(): Promise<void> {
    if (hang !== null) return hang.resolve();
    hang = Promise.withResolvers();
    await hang.promise;
    throw new Error('Planned: abandoned');
  }

  return async (message: Message, context: Context): Promise<void> => {
    const value = (row.format === 'raw' ? JSON.parse(String(message.value)) : message.value) as Fields | null;
    const { name, amount } = value ?? { name: String(message.headers.get('name')), amount: 0 };
    const event = world.events.find((each) => each.name === name)!;
    seen.runs.push({
      name,
      topic: world.unprefixed(message.topic),
      sourceTopic: world.unprefixed(message.sourceTopic!),
      ageMs: Date.now() - message.timestamp,
    });
    if (row.call) await context.call!('charge', ({ idempotencyKey }) => charge(event, idempotencyKey));
    await sleep(event.workMs);
    if (row.store === 'postgres') await write(context.client, name, amount);
    await followUp(name, message, context);
    failAsPlanned(event, context.attempt);
    if (event.course === 'hanging' && !world.finished.has(name)) await hangUntilRerun();
    if (row.store !== 'postgres') seen.effects.push({ name, amount });
    world.finished.add(name);
  };
}
