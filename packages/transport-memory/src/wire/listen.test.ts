import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { ConfigError } from '@sendonce/producer-core/transport';
import { Kafka } from 'kafkajs';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../index.ts';

/** The first of two consecutive ports that were free a moment ago. */
async function freePortPair(): Promise<number> {
  for (;;) {
    await using first = createServer().listen(0, '127.0.0.1');
    await once(first, 'listening');
    const { port } = first.address() as AddressInfo;
    if (port === 65_535) continue;
    const second = createServer().listen(port + 1, '127.0.0.1');
    try {
      await once(second, 'listening');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') continue;
      throw error;
    }
    await second[Symbol.asyncDispose]();
    return port;
  }
}

const metadataOf = async (brokers: readonly string[]) => {
  const admin = new Kafka({ brokers: [...brokers] }).admin();
  await admin.connect();
  const { brokers: found } = await admin.describeCluster();
  await admin.disconnect();
  return found.map(({ host, port }) => `${host}:${port}`);
};

it('brokers listen one behind the other from a chosen port on, and clients are led to the advertised host', async () => {
  const cluster = createMemoryCluster({ brokers: 2 });
  const port = await freePortPair();
  await using address = await cluster.listen({ port, advertisedHost: 'localhost' });
  expect(address.brokers).toEqual([`localhost:${port}`, `localhost:${port + 1}`]);
  expect(await metadataOf([`127.0.0.1:${port}`])).toEqual(address.brokers);
});

it('an IPv6 address is given in brackets, as clients take it', async () => {
  await using address = await createMemoryCluster({ brokers: 1 }).listen({ advertisedHost: '::1' });
  expect(address.brokers).toEqual([expect.stringMatching(/^\[::1\]:\d+$/)]);
});

it('a port in use is reported, and nothing stays open', async () => {
  const port = await freePortPair();
  await using _taken = await createMemoryCluster().listen({ port: port + 1 });
  const cluster = createMemoryCluster({ brokers: 2 });
  const error = await cluster.listen({ port }).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(ConfigError);
  expect((error as ConfigError).message).toContain(`port ${port + 1} on 127.0.0.1 is in use`);
  const connecting = connect(port, '127.0.0.1');
  await expect(once(connecting, 'connect')).rejects.toThrow('ECONNREFUSED');
});

it('a cluster may listen twice: each address leads to its own ports, and closes by itself', async () => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const one = await cluster.listen();
  await using other = await cluster.listen();
  expect(await metadataOf(one.brokers)).toEqual(one.brokers);
  await one.close();
  expect(await metadataOf(other.brokers)).toEqual(other.brokers);
});

it('a wrong option is named', async () => {
  const cluster = createMemoryCluster();
  await expect(cluster.listen({ port: 70_000 })).rejects.toThrow('port must be a whole number from 0 to 65535');
  await expect(cluster.listen({ ports: 1 } as object)).rejects.toThrow('listen has no option "ports"');
});
