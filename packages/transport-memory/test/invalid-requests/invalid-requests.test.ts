import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { servedApis } from '../../src/wire/served-apis.ts';
import { invalidRequests, responsesOfMemory } from './responses.testkit.ts';

it('has invalid requests for every API that the broker serves', () => {
  expect(new Set(invalidRequests.map(({ api }) => api.key))).toEqual(new Set(servedApis.keys()));
});

// If a line changes, run `invalid-requests.long.test.ts`, which shows any difference from Kafka. Once that passes, update the file with `-u`.
it('gives the responses that were last compared with those of Kafka', async () => {
  const lines = [...Map.groupBy(await responsesOfMemory(), ([{ api }]) => api.name)].map(([api, responses]) => {
    const text = JSON.stringify(
      responses.map(([{ name }, byVersion]) => [name, byVersion]),
      (_, value: unknown) => (typeof value === 'bigint' ? `${value}` : value),
    );
    return `${api} ${createHash('sha256').update(text).digest('hex').slice(0, 16)}\n`;
  });
  await expect(lines.join('')).toMatchFileSnapshot('response-hashes.txt');
});
