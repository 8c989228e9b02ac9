import { connect, Socket } from 'node:net';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const eventually = { timeout: 60_000 };

describe('a broker that advertises a name that does not resolve', () => {
  const cause = /ENOTFOUND kafka.invalid.*Broker 1 advertises.*advertised\.listeners/;

  async function startMisled(options) {
    const cluster = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
    const address = await cluster.listen({ advertisedHost: 'kafka.invalid' });
    onTestFinished(() => address.close());
    const socketFactory = ({ host, port, onConnect }) =>
      host === '127.0.0.1'
        ? connect(port, host, onConnect)
        : new Socket().destroy(new Error(`getaddrinfo ENOTFOUND ${host}`));
    const brokers = address.brokers[0].replace('kafka.invalid', '127.0.0.1');
    const { sendonce, logs, warnings } = await start({ ...options, kafka: { brokers, socketFactory } });
    return { sendonce, warnings, lines: () => logs.filter(({ code }) => code).map(({ message }) => message) };
  }

  it('is named by the warning of ensureTopics, however many topics wait', async () => {
    const { sendonce, lines } = await startMisled({ postgres });
    await sendonce.ensureTopics(Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`invoices-${at}`, {}])));
    expect(lines()[0]).toMatch(cause);
  });

  it('is named by the error of ensureTopics without an outbox', async () => {
    const { sendonce } = await startMisled({ waitForBrokersMs: 0 });
    await expect(sendonce.ensureTopics({ invoices: {} })).rejects.toThrow(cause);
  });

  it('is named by every warning about an event that waits in the outbox', async () => {
    const { sendonce, warnings, lines } = await startMisled({ postgres });
    await sendonce.publish(order('1'));
    await expect.poll(warnings, eventually).toContain('SENDONCE_OUTBOX_BLOCKED');
    for (const line of lines()) expect(line).toMatch(cause);
  });
});

describe('without a logger, the first warning about a handler’s error', () => {
  function readCustomer({ value }) {
    return value.customer.secretName;
  }
  function wrapping(message) {
    try {
      readCustomer(message);
    } catch (cause) {
      throw new Error('Billing failed', { cause });
    }
  }

  async function firstWarning(options) {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const { sendonce } = await start({ postgres, logger: undefined });
    await sendonce.consume({ ...billing, handle: readCustomer, ...options });
    await sendonce.publish(order('1'));
    const first = () => warn.mock.calls.find(([, { code }]) => /TROUBLE|PUT_ASIDE/.test(code));
    await expect.poll(first, eventually).toBeDefined();
    return { message: first()[0], detail: first()[1].detail };
  }

  it.each([
    ['is retried', {}],
    ['is dead-lettered', { deadLetterTopic: 'billing.dlq', attempts: 1 }],
    ['holds its key', { holdKeys: true }],
    ['is in a batch', { handle: undefined, handleBatch: (messages) => messages.map(readCustomer) }],
    ['fails with a wrapped error', { handle: wrapping }],
  ])('shows the file and line if the event %s', async (_, options) => {
    const { detail } = await firstWarning(options);
    expect(detail).toMatch(/TypeError\n {4}at .*readCustomer.*first-failures\.ci\.test\.ts:\d+/);
  });

  it('shows no text that redact has removed', async () => {
    const { message, detail } = await firstWarning({ redact: (text) => text.replace('secretName', '…') });
    expect(detail).toContain('readCustomer');
    expect(message + detail).not.toContain('secretName');
  });
});

it('lists the options of consume for an unknown one, before it creates a topic', async () => {
  const { sendonce, kafka } = await start();
  const options = { ...billing, deadLetterTopic: 'billing.dlq', retryDelaysMs: [1_000], colour: 3 };
  const { message, fields } = await sendonce.consume(options).catch((error) => error);
  expect(message).toMatch(/^consume has no option "colour". It has: .*groupId.*deadLetterTopic, attempts/);
  expect(message).not.toMatch(/transport|transactions/);
  expect(fields).toEqual(['colour']);
  expect(() => kafka.dump('billing.retry-1', 0)).toThrow();
  await sendonce.consume({ ...billing, transport: undefined, transactions: undefined });
});
