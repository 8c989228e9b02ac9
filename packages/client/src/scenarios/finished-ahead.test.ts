/** With `concurrency` and Postgres, what has finished behind a failing event stays finished after a deploy. */
import { UnprocessableError } from '@sendonce/consumer';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it, vi } from 'vitest';
import { billing, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();

it('H2: a dead letter does not run again after a later event of its record key', async () => {
  const kafka = createMemoryCluster({ topics: { orders: {}, 'billing.dlq': {} } });
  const handled: string[] = [];
  const deploy = async (isFixed: boolean) => {
    const { sendonce } = await start({ kafka, postgres: db });
    const handle = ({ value }): void => {
      if (!isFixed && value === 'b-1') throw new Error('try again');
      if (!isFixed && value === 'a-1') throw new UnprocessableError('unknown product');
      handled.push(value);
    };
    await sendonce.consume({ ...billing, concurrency: 3, deadLetterTopic: 'billing.dlq', handle });
    return sendonce;
  };
  const old = await deploy(false);
  await old.publish(['b-1', 'a-1', 'a-2'].map((value) => ({ topic: 'orders', key: value[0], value: `"${value}"` })));
  await vi.waitFor(() => expect(handled).toEqual(['a-2']), 30_000);
  await old.close();
  await (await deploy(true)).idle();
  expect([handled, kafka.records('billing.dlq').length]).toEqual([['a-2', 'b-1'], 1]);
});
