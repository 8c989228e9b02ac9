import { crashesIn } from '@sendonce/consumer/operations';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createClient } from '../src/index.ts';

interface CommitRequest {
  readonly topics: readonly { readonly partitions: readonly { readonly committedMetadata: string }[] }[];
}

test.each([
  [undefined, 1],
  [false, undefined],
])('with detectCrashes: %s, the first commit of consume counts %s starts', async (detectCrashes, starts) => {
  const cluster = createMemoryCluster({ topics: { orders: { partitions: 1 } } });
  const committed = Promise.withResolvers<string>();
  const transport = (): ProtocolTransport => {
    const own = cluster.transport();
    const request = own.request.bind(own);
    vi.spyOn(own, 'request').mockImplementation((brokerId, api, body, options) => {
      if (api.name === 'OffsetCommit')
        committed.resolve((body as unknown as CommitRequest).topics[0]!.partitions[0]!.committedMetadata);
      return request(brokerId, api, body, options);
    });
    return own;
  };
  const client = await createClient({ kafka: { transport }, logger: () => {} });
  onTestFinished(() => client.close());
  await client.publish({ topic: 'orders', value: 'placed' });
  await client.consume({ groupId: 'billing', topics: ['orders'], detectCrashes, handle: () => committed.promise });
  expect(crashesIn(await committed.promise, 0)?.starts).toBe(starts);
});
