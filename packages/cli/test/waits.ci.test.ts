import { createClient, NotYetError } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import type { Timeline } from '../src/reports/find.ts';
import type { Status } from '../src/reports/status.ts';
import { isStuck } from '../src/timeline/story.ts';
import { logger, sendonce } from './command.testkit.ts';

test('status, lag and find call a NotYetError waiting, and skip ends the wait', { timeout: 90_000 }, async () => {
  const kafka = createMemoryCluster({ profile: 'kafka-4', topics: { payouts: {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const client = await createClient({ kafka, logger });
  onTestFinished(() => client.close());
  const run = (args: string) => sendonce(args, { KAFKA_BROKERS: address.brokers.join() });
  const json = async <T>(args: string): Promise<T> => JSON.parse((await run(`${args} --json`)).out);
  const at = new Date(Date.now() + 3_600_000);
  const waitsUntil = at.toISOString();
  // The events are old enough for a group to count as behind.
  for (const value of ['large', 'small'])
    await client.producer.send({ topic: 'payouts', key: 'ann', value, timestamp: Date.now() - 600_000 });
  const handle = ({ value }: { readonly value: unknown }): void => {
    if (String(value) === 'large') throw new NotYetError('The bank is closed.', { at });
  };
  await client.consume({ groupId: 'in-order', topics: ['payouts'], commitIntervalMs: 10, handle });
  await client.consume({ groupId: 'keys', topics: ['payouts'], commitIntervalMs: 10, holdKeys: true, handle });

  await expect
    .poll(() => json<Status>('status'), { timeout: 60_000, interval: 500 })
    .toMatchObject({
      groups: [
        { group: 'in-order', blocked: [{ cause: 'waiting', code: 'NOT_YET', waitsUntil, position: { offset: '0' } }] },
        { group: 'keys', blocked: [], waitingKeys: [{ key: 'ann', code: 'NOT_YET', waitsUntil }] },
      ],
      problems: [],
    });
  expect((await run('status')).out).toMatch(new RegExp(`^payouts:0:0 +${waitsUntil} +in-order$.*^No problems`, 'ms'));
  expect((await run('status')).out).toContain(`NOT_YET until ${waitsUntil}`);
  expect((await run('lag in-order')).out).toContain(`waiting until ${waitsUntil}`);

  const { events } = await json<Timeline>('find ann');
  expect(events.map(({ groups }) => groups.map(({ reason }) => reason))).toEqual([
    [
      `Its partition is waiting until ${waitsUntil}, at this event.`,
      expect.stringMatching(`^This event is .* not due until ${waitsUntil}`),
    ],
    [
      `Its partition is waiting until ${waitsUntil}, at payouts:0:0.`,
      expect.stringMatching(`behind payouts:0:0.* not due until ${waitsUntil}`),
    ],
  ]);
  expect(events.flatMap((event) => event.groups.filter((outcome) => isStuck(outcome, event)))).toEqual([]);

  const skips = await Promise.all(['in-order', 'keys'].map((group) => json(`skip ${group} payouts:0:0`)));
  expect(skips).toMatchObject([{ state: 'skipped' }, { state: 'skipped' }]);
  await client.idle();
});
