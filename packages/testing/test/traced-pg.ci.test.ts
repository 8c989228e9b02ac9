/** OpenTelemetry wraps the same method of `pg`'s class that a test bed watches. */
// Own process: the instrumentation patches pg.
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { createTestBed } from '../src/index.ts';

const prototype: { query: unknown } = pg.Client.prototype;
const { query } = pg.Client.prototype;

/** Wraps `query` by the protocol of OpenTelemetry's instrumentations, which remove a wrapper only while it is the outermost. */
function trace(): void {
  function traced(this: unknown, ...args: unknown[]): unknown {
    return Reflect.apply(query, this, args);
  }
  const __unwrap = (): void => {
    if (prototype.query === traced) prototype.query = query;
  };
  prototype.query = Object.assign(traced, { __unwrap });
}

test('a tracer can remove its wrapper while a bed watches, and the watch ends with the bed', async () => {
  trace();
  const bed = createTestBed({ topics: { orders: {} } });
  onTestFinished(bed.close);
  const database = await bed.database();
  await database.query('CREATE TABLE invoices (id text)');
  const sendonce = await bed.client({ postgres: database });

  Object(prototype.query).__unwrap();
  expect(prototype.query).not.toHaveProperty('__unwrap');

  const other = new pg.Client(database.url);
  await other.connect();
  const handle = async () => void (await other.query("INSERT INTO invoices VALUES ('a')"));
  await sendonce.consume({ groupId: 'g', topics: ['orders'], handle });
  await sendonce.publish({ topic: 'orders', value: 'a' });
  await expect(bed.idle()).rejects.toMatchObject({ code: 'MISTAKE_FOUND' });
  await other.end();

  await bed.close();
  expect(prototype.query).toBe(query);
});
