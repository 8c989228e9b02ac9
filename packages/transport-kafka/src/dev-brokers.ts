import { ConfigError, type DevServers, testBedPorts } from '@sendonce/foundation';
import { addressText, type BrokerAddress } from './connection/connection-opener.ts';

const loopbackHosts = ['127.0.0.1', 'localhost', '::1'];

/**
 * Refuses any bootstrap address but that of `sendonce dev` or of a test bed in this process. A relay would move the development database's
 * events to a real cluster, and a consumer would take a real group's events.
 *
 * @limit Development: Only the addresses in `brokers` are checked, so a `socketFactory` or `connectionOpener` that ignores its address can
 * still reach a real cluster. Leave those options out under `sendonce dev`.
 */
export function checkDevBrokers(addresses: readonly BrokerAddress[], { brokers }: DevServers): void {
  const isThrowaway = ({ host, port }: BrokerAddress): boolean =>
    loopbackHosts.includes(host) && (brokers === `127.0.0.1:${port}` || testBedPorts.has(port));
  const other = addresses.find((address) => !isThrowaway(address));
  if (other === undefined) return;
  throw new ConfigError(
    `This process runs under "sendonce dev", whose Kafka broker is ${brokers}, so it does not connect to ${addressText(other)}. Read the address from KAFKA_BROKERS, and let no .env file override that variable.`,
    ['brokers'],
  );
}
