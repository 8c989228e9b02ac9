import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { retryThenDeadLetter, retryTopicsThenDeadLetter } from '@sendonce/consumer';
import { describe, expect, it } from 'vitest';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const topic = 'billing.dlq';
const billing = { groupId: 'billing', topics: ['invoices'] };
const redact = (text) => text.replaceAll(/\S+@\S+/g, '[address]');
const refuse = () => Promise.reject(new Error('No mailbox ann@example.com'));

describe.each([
  ['deadLetterTopic', () => ({ deadLetterTopic: topic, attempts: 2, redact })],
  ['retryThenDeadLetter', (producer) => ({ onFailure: retryThenDeadLetter({ producer, topic, attempts: 2, redact }) })],
  ['retryDelaysMs', () => ({ deadLetterTopic: topic, retryDelaysMs: [1], redact })],
  [
    'retryTopicsThenDeadLetter',
    (producer) => ({
      onFailure: retryTopicsThenDeadLetter({ producer, topic, delays: [{ topic: 'orders', afterMs: 1 }], redact }),
    }),
  ],
])('with %s', (_, optionsFor) => {
  it('dead-letters events that share an idempotency key, and redacts a handler’s error', async () => {
    const { sendonce, kafka, logs, warnings } = await start({ postgres });
    const shared = { topic: 'invoices', value: 'x', headers: { 'idempotency-key': 'campaign-7' } };
    for (const key of ['first', 'second', 'third']) await sendonce.producer.send({ ...shared, key });
    await sendonce.producer.send({ ...shared, key: 'failing', headers: { 'idempotency-key': 'other' } });
    const handle = ({ key }) => (String(key) === 'failing' ? refuse() : undefined);
    await sendonce.consume({ ...billing, ...optionsFor(sendonce.producer), handle });
    await sendonce.idle();
    await expect.poll(() => kafka.records(topic).length, { timeout: 30_000 }).toBe(3);
    expect(kafka.records(topic)).toMatchObject([
      { key: 'second', headers: { 'parked-error-code': 'CONFLICT' } },
      { key: 'third', headers: { 'parked-error-code': 'CONFLICT' } },
      { key: 'failing', headers: { 'parked-error': 'Error: No mailbox [address]', 'parked-attempts': '2' } },
    ]);
    expect(warnings()).not.toContain('SENDONCE_KEY_SHARED');
    expect(logs.map(({ message }) => message).join()).not.toContain('ann@');
  });
});

it('redacts logs and health without a dead-letter topic, and keeps retrying', async () => {
  const { sendonce, logs } = await start();
  await sendonce.producer.send({ topic: 'invoices', value: 'x' });
  let attempts = 0;
  const handle = (_, { attempt }) => {
    attempts = attempt;
    return refuse();
  };
  await sendonce.consume({ ...billing, redact, handle });
  await expect.poll(() => attempts, { timeout: 30_000 }).toBeGreaterThan(2);
  const texts = [...logs.map(({ message }) => message), ...sendonce.health().reasons].join();
  expect(texts).toContain('No mailbox [address]');
  expect(texts).not.toContain('ann@');
});

it('refuses exactly the pairs of delivery options that the manual lists', { timeout: 120_000 }, async () => {
  const manual = readFileSync(join(import.meta.dirname, '../../../../docs/reference/client.md'), 'utf8');
  const rows = manual
    .split('## Delivery options\n')[1]
    .split('\n#')[0]
    .matchAll(/^\| `(\w+)` \|(.*)\| Refused \|$/gm);
  const listed = [...rows].flatMap(([, one, others]) =>
    [...others.matchAll(/`(\w+)`/g)].map(([, other]) => `${one} ${other}`),
  );

  const { sendonce } = await start({ postgres });
  const samples = {
    handleBatch: { handle: undefined, handleBatch() {} },
    concurrency: { concurrency: 2 },
    messagesPerTransaction: { messagesPerTransaction: 2 },
    holdKeys: { holdKeys: true },
    attempts: { attempts: 2 },
    retryDelaysMs: { retryDelaysMs: [1] },
    deadLetterTopic: { deadLetterTopic: topic },
    redact: { redact },
    onFailure: { onFailure: retryThenDeadLetter({ producer: sendonce.producer, topic }) },
  };
  const names = Object.keys(samples);
  const refused = [];
  for (const [one, other] of names.flatMap((one, index) => names.slice(index + 1).map((other) => [one, other]))) {
    const options = { ...billing, groupId: `${one}.${other}`, handle() {}, ...samples[one], ...samples[other] };
    const needed = (options.attempts || options.retryDelaysMs) && !options.onFailure && { deadLetterTopic: topic };
    await sendonce.consume({ ...options, ...needed }).then(
      (consumer) => consumer.close(),
      (error) => {
        expect(error).toMatchObject({ code: 'CONFIG', fields: expect.arrayContaining([one, other]) });
        refused.push(`${one} ${other}`, `${other} ${one}`);
      },
    );
  }
  // The table also has rows about the client's options and the topic's.
  const listedAmongSamples = listed.filter((pair) => pair.split(' ').every((name) => names.includes(name)));
  expect(listedAmongSamples.sort()).toEqual(refused.sort());
});
