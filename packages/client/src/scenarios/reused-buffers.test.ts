/** Every way of publishing takes the record key, value and headers during the call. */
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic, outside } from '../index.ts';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const digits = ['1', '2', '3'];
const scratch = Buffer.alloc(1);
const headers = { bytes: scratch, text: '' };
const pairs = [
  ['bytes', scratch],
  ['text', ''],
];
const plain = { topic: 'invoices', key: scratch, value: scratch, headers };
const withCodec = (encode, schema = z.object({ bytes: z.instanceof(Uint8Array) })) =>
  defineTopic('invoices', { events: { made: schema }, codec: { encode, decode: () => ({}) } });
const typed = (topic) => () => topic.event('made', { bytes: scratch }, { key: scratch, headers });
const slowly = withCodec(async ({ bytes }) => bytes);
const output = Buffer.alloc(1);

/** Publishes each digit without waiting for the last, and spoils whatever it has passed. */
function publishAll(publish, eventOf) {
  const calls = digits.map((digit) => {
    scratch.write(digit);
    headers.text = pairs[1][1] = digit;
    return publish(eventOf());
  });
  scratch.write('x');
  headers.text = pairs[1][1] = 'x';
  return Promise.all(calls);
}

async function setUp(options) {
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 }, invoices: { partitions: 1 } } });
  const { sendonce } = await start({ kafka, ...options });
  const inHandler = async (handle) => {
    await sendonce.publish({ topic: 'orders', value: 'placed' });
    await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle: (_, context) => handle(context) });
    await sendonce.idle();
  };
  const expectDigits = async () => {
    await sendonce.outbox?.makeDue();
    await sendonce.idle();
    const sent = kafka.records('invoices').filter(({ key }) => key !== 'beside');
    const texts = sent.map(({ key, value, headers }) => [key, value, headers.bytes, headers.text].join(''));
    expect(texts.sort()).toEqual(digits.map((digit) => digit.repeat(4)));
  };
  return { sendonce, inHandler, expectDigits };
}

const events = {
  'an object': () => plain,
  'an object with pairs': () => [{ ...plain, headers: pairs }],
  'an event with a codec': typed(slowly),
  'an event whose codec reuses its buffer': () => {
    const topic = withCodec(({ bytes }) => output.fill(bytes));
    return [typed(topic)(), topic.event('made', { bytes: Buffer.from('y') }, { key: 'beside' })];
  },
  'an event with an asynchronous schema': typed(
    withCodec(
      ({ bytes }) => bytes,
      z.object({ bytes: z.instanceof(Uint8Array) }).refine(async () => true),
    ),
  ),
  'an object beside an event with a codec': () => [{ ...typed(slowly)(), key: 'beside' }, plain],
};
const delayed = { 'a delayed event': () => ({ ...plain, delayMs: 60_000 }) };

const anywhere = {
  'the client': ({ sendonce }, eventOf) => publishAll(sendonce.publish, eventOf),
  'a handler': ({ inHandler }, eventOf) => inHandler(({ publish }) => publishAll(publish, eventOf)),
};
const withPostgres = {
  ...anywhere,
  'a transaction': ({ sendonce }, eventOf) => sendonce.transaction(({ publish }) => publishAll(publish, eventOf)),
  'the application’s transaction': ({ sendonce }, eventOf) =>
    db.transaction((transaction) => publishAll((event) => sendonce.publish(event, { transaction }), eventOf)),
  'outside a handler': async ({ sendonce, inHandler }, eventOf) => {
    let publishing = null;
    await inHandler(() => {
      publishing = outside(() => publishAll(sendonce.publish, eventOf));
    });
    await publishing;
  },
};

describe.each([
  ['with Postgres', { postgres: db }, withPostgres, { ...events, ...delayed }],
  ['without Postgres', {}, anywhere, events],
])('%s', (_, options, ways, kinds) => {
  describe.each(Object.keys(ways))('%s', (way) => {
    it.each(Object.keys(kinds))('takes %s during the call', async (kind) => {
      const service = await setUp(options);
      await ways[way](service, kinds[kind]);
      await service.expectDigits();
    });
  });
});

class Invoice {
  #bytes = scratch;
  topic = 'invoices';
  key = scratch;
  headers = headers;
  get value() {
    return this.#bytes;
  }
}

it.each([
  ['an object', () => plain],
  ['an instance', () => new Invoice()],
])('outbox.add takes %s during the call, if a library hides the handler’s client', async (_, eventOf) => {
  const { sendonce, inHandler, expectDigits } = await setUp({ postgres: db });
  await inHandler(({ client }) => {
    const library = { query: async (sql, values) => client.query(sql, values) };
    return publishAll((event) => sendonce.outbox.add(library, event), eventOf);
  });
  await expectDigits();
});

it.each(['send', 'sendBatch'])('producer.%s takes a record that waits for the handler’s end', async (method) => {
  const { sendonce, inHandler, expectDigits } = await setUp({ postgres: db });
  let sending = null;
  await inHandler(async ({ client }) => {
    await client.query("INSERT INTO invoices VALUES ('a')");
    sending = publishAll(
      (records) => sendonce.producer[method](records),
      () => (method === 'send' ? plain : [plain]),
    );
  });
  await sending;
  await expectDigits();
});
