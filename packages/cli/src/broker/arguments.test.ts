import { createMemoryCluster } from '@sendonce/transport-memory';
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { readArguments, withOptions } from './arguments.ts';

const read = (args: string[]) => readArguments(withOptions(new Command()).parse(args, { from: 'user' }).opts());

test('arguments may come from an environment file with CRLF line endings', () => {
  const args = ['--port', '19092\r', '--topic', 'a:3, b\r', '--advertised-host', 'kafka\r', '--host', '[::1]'];
  expect(read(args)).toMatchObject({
    cluster: { topics: { a: { partitions: 3 }, b: {} } },
    listen: { port: 19_092, advertisedHost: 'kafka', host: '::1' },
  });
});

test.each([
  ['localhost:9092', 'has a port'],
  ['[::1]:9092', 'has a port'],
  ['PLAINTEXT://kafka', 'has a scheme'],
  ['a,b', 'is a list'],
])('the host %s is refused because it %s', async (host, cause) => {
  for (const flag of ['--host', '--advertised-host'])
    expect(() => read([flag, host])).toThrow(`${flag} must be one host name or IP address, but "${host}" ${cause}`);
  await expect(createMemoryCluster().listen({ advertisedHost: host })).rejects.toThrow(cause);
});
