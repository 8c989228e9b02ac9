import { metadata } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { matchingTopics } from './matching-topics.ts';

test('a cluster without topics has no matches', async () => {
  expect(await matchingTopics(createMemoryCluster().transport(), [/./])).toEqual([]);
});

test.each([{ controllerId: -1 }, { brokers: [] }])(
  'the empty list of a broker that is starting (%j) is not taken for deletion',
  async (starting) => {
    const own = createMemoryCluster({ topics: { payments: {} } }).transport();
    const request: ProtocolTransport['request'] = async (brokerId, _api, _body, options) => {
      const { version, body } = await own.request(brokerId, metadata, { topics: [] }, options);
      return { version, body: { ...body, ...starting } } as never;
    };
    await expect(matchingTopics(changedTransport(own, { request }), [/./])).rejects.toMatchObject({ retriable: true });
  },
);
