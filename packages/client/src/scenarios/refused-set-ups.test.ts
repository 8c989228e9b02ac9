/** A set-up that would repeat effects is refused at the start, and no option turns that off. */
import { createConsumer, retryThenDeadLetter, retryTopicsThenDeadLetter } from '@sendonce/consumer';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { createClient, defineTopic } from '../index.ts';
import { start } from '../testkit/service.testkit.ts';

describe('the option strict', () => {
  it.each([true, 'true', undefined])('is accepted as %o, without a word', async (strict) => {
    const { logs, warnings } = await start({ strict });
    expect(warnings()).toEqual([]);
    expect(JSON.stringify(logs)).not.toContain('strict');
  });

  it.each([false, 'false'])('is refused as %o, with the upgrade step', async (strict) => {
    await expect(start({ strict })).rejects.toMatchObject({
      name: 'ConfigError',
      fields: ['strict'],
      message: expect.stringMatching(/"Upgrade".*remove the option/),
    });
  });

  it('hides no inherited option', async () => {
    const options = Object.assign(Object.create({ maxTransactionMs: 'soon' }), { strict: true });
    options.kafka = createMemoryCluster();
    await expect(createClient(options)).rejects.toMatchObject({ fields: ['maxTransactionMs'] });
  });

  it.each(['unheardOf', 'stric', 'strikt'])('is neither listed nor suggested for the option %s', async (name) => {
    for (const others of [{}, { strict: true }]) {
      const { message } = await start({ ...others, [name]: true }).catch((error) => error);
      expect(message).toMatch(/It has: .*postgres/);
      expect(message).not.toContain('strict');
    }
  });
});

it('postgres beside redis is refused, with the remedy', async () => {
  await expect(start({ postgres: new Pool(), redis: { callBuffer() {} } })).rejects.toMatchObject({
    fields: ['postgres', 'redis'],
    message: expect.stringContaining('dedup: { store: redisStore({ client: redis }) }'),
  });
});

describe('a group that names its own dead-letter topic', () => {
  const refusal = { fields: ['topics'], message: expect.stringContaining('read them in another group') };

  it.each([
    ['in a list', ['orders', 'billing.dlq']],
    ['in text', 'orders, billing.dlq'],
    ['as a definition', [defineTopic('billing.dlq', { events: { failed: z.object({}) } })]],
  ])('%s is refused by consume', async (_, topics) => {
    const { sendonce } = await start();
    const group = { groupId: 'billing', topics, handle() {} };
    const onFailure = retryThenDeadLetter({ producer: sendonce.producer, topic: 'billing.dlq' });
    const own = { deadLetterTopic: 'billing.dlq' };
    for (const policy of [own, { ...own, retryDelaysMs: [1] }, { onFailure }])
      await expect(sendonce.consume({ ...group, ...policy })).rejects.toMatchObject(refusal);
    await sendonce.consume({ ...group, groupId: 'alerts' });
    await sendonce.consume({ ...group, ...own, topics: /.*/ });
  });

  it('is refused by createConsumer', async () => {
    const { sendonce, kafka } = await start();
    const { producer } = sendonce;
    const delays = [{ topic: 'invoices', afterMs: 1 }];
    for (const onFailure of [
      retryThenDeadLetter({ producer, topic: 'billing.dlq' }),
      retryTopicsThenDeadLetter({ producer, topic: 'billing.dlq', delays }),
    ]) {
      const group = { transport: kafka.transport(), groupId: 'billing', onFailure, handle() {} };
      await expect(createConsumer({ ...group, topics: ['orders', 'billing.dlq'] })).rejects.toMatchObject(refusal);
      await (await createConsumer({ ...group, topics: ['orders'] })).close();
    }
  });
});
