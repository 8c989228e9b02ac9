import { expect, it } from 'vitest';
import { createMemoryCluster } from '../cluster.ts';
import { Faults } from '../faults/faults.ts';
import { controlHelp, handleControlRequest } from './control-requests.ts';

/** `loseReply` is asked for as `lose-reply`. */
const requested = (method: string): string => method.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);

const faults = Object.getOwnPropertyNames(Faults.prototype).filter(
  (name) => !['constructor', 'planRequest', 'clear'].includes(name),
);

it.each(faults)('%s can be requested, and the help shows how', (method) => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const path = `/faults/${requested(method)}`;
  const line = new RegExp(`^curl http://x${path} -d '([^']+)'`, 'm').exec(controlHelp('http://x'));
  expect(line, `a line with ${path}`).not.toBeNull();
  expect(handleControlRequest(cluster, 'POST', path, JSON.parse(line![1]!))).toMatchObject({
    fault: requested(method),
  });
});

it('an injected error can carry a log start offset', () => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const result = (logStartOffset: unknown) =>
    handleControlRequest(cluster, 'POST', '/faults/inject-error', { errorCode: 59, logStartOffset });
  expect(result(7)).toMatchObject({ logStartOffset: 7 });
  expect(() => result('7')).toThrow('logStartOffset must be');
});

it('partitions change their leaders, and a replica leads that was behind', () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: {} } });
  const post = (path: string) => handleControlRequest(cluster, 'POST', path, {});
  expect(post('/topics/payments/0/move-leader')).toMatchObject({ leader: 2 });
  for (const brokerId of [1, 2, 3]) post(`/brokers/${brokerId}/kill`);
  post('/brokers/1/restart');
  expect(cluster.partition('payments', 0).leader).toBe(-1);
  expect(post('/topics/payments/0/unclean-election')).toMatchObject({ leader: 1 });
  expect(post('/topics/payments/0/toString')).toBeNull();
});
