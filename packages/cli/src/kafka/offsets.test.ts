import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { Cluster } from './cluster.ts';
import { commitsOf } from './offsets.ts';

test.each([5, 9])('a group’s commits are read from a broker that offers only OffsetFetch %i', async (version) => {
  const transport = createMemoryCluster().transport();
  const request = transport.request.bind(transport);
  const offered = { min: version, max: version };
  transport.request = async (brokerId, api, body, options) => {
    if (api.name !== 'OffsetFetch') return request(brokerId, api, body, options);
    expect(api.commonVersion(offered, options.versions ?? api.versions)).toBe(version);
    return request(brokerId, api, body, { ...options, versions: offered });
  };
  await using cluster = new Cluster(transport, { environment: {}, timeoutMs: 30_000, onProgress() {} });
  await cluster.connect();
  expect((await commitsOf(cluster, 'billing')).offsets).toEqual(new Map());
});
