/** Follows the section "Changing the fingerprint" of the manual's page on deduplication. */
import { expect, test } from 'vitest';
import { flawless } from './count.testkit.ts';
import { type Job, Service, useServers } from './service.testkit.ts';

useServers();

const withoutTime: Job = {
  dedup: {
    fingerprint: ({ value }: { value: Buffer }) => JSON.stringify({ ...JSON.parse(String(value)), at: undefined }),
  },
};

test('a fingerprint function that is deployed after fingerprint: false causes no conflict', async () => {
  const service = await Service.open();
  await service.start();
  await service.deploy({ dedup: { fingerprint: false } });
  await service.drain();
  await service.deploy(withoutTime);
  expect(await service.count()).toEqual(flawless);
  expect(await service.deadLetterReasons()).toEqual([]);
});

test('control: a fingerprint function that is just deployed turns exact repeats into conflicts', async () => {
  const service = await Service.open();
  await service.start();
  await service.deploy(withoutTime);
  await service.drain();
  expect(await service.deadLetterReasons()).toContainEqual(expect.stringMatching(/different payload was already/));
});
