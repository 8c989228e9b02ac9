import { describeConfigs } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';

const topicResource = 2;

/** The settings whose values are not the wanted ones, as text. Empty if this user may not read them. */
export async function differingSettings(
  transport: ProtocolTransport,
  topic: string,
  wanted: Readonly<Record<string, unknown>>,
): Promise<readonly string[]> {
  const configurationKeys = Object.keys(wanted);
  if (configurationKeys.length === 0) return [];
  const resources = [{ resourceType: topicResource, resourceName: topic, configurationKeys }];
  const response = await transport
    .request(null, describeConfigs, { resources }, { timeoutMs: 5_000, connection: 'admin' })
    .catch(() => null);
  return (response?.body.results[0]?.configs ?? [])
    .filter(({ name, value }) => value !== String(wanted[name]))
    .map(({ name, value }) => `${name}=${value}, not ${wanted[name]}`);
}
