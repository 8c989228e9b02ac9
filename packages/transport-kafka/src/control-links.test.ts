import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, test } from 'vitest';
import { BrokerDiscovery } from './broker-discovery.ts';
import { BrokerLink } from './connection/broker-link.ts';
import { ControlLinks } from './control-links.ts';
import { plainOpener, startScriptedBroker } from './testkit/scripted-broker.testkit.ts';

test('connecting to a broker that has left the cluster fails with a retriable CONNECTION_LOST, not with TRANSPORT_CLOSED', async () => {
  await using broker = await startScriptedBroker();
  const runtime = createSimulatedRuntime({ seed: 1 });
  const known = [{ host: broker.host, port: broker.port }];
  const timeouts = { openTimeoutMs: 5_000, handshakeTimeoutMs: 5_000, reauthenticationThresholdMs: 10_000 };
  const options = { opener: plainOpener(), runtime, clock: runtime, clientId: 'test', usesSasl: false, ...timeouts };
  const emptyList = { bootstrap: async () => [], hasBrokersFunction: false, requestTimeoutMs: 30_000 };
  const book = { known: () => known, bootstrap: new BrokerDiscovery(emptyList, runtime) };
  const links = new ControlLinks(book, (address) => new BrokerLink({ address, ...options }), runtime, false);
  const link = await links.connected();
  links.avoid(link);
  known.length = 0;
  links.prune();
  await expect(link.connect()).rejects.toMatchObject({ code: 'CONNECTION_LOST', retriable: true });
});
