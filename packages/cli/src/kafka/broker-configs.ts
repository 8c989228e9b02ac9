import { describeConfigs } from '@sendonce/kafka-protocol';
import { factOf, Unknown } from '../model/facts.ts';
import type { Cluster } from './cluster.ts';

const brokerResource = 4;

/** Returns those of the named settings that the broker shows to this user. */
export async function readBrokerConfigs(
  cluster: Cluster,
  brokerId: number,
  configurationKeys: string[],
): Promise<ReadonlyMap<string, string | null>> {
  const resources = [{ resourceType: brokerResource, resourceName: String(brokerId), configurationKeys }];
  const response = await factOf(cluster.request(brokerId, describeConfigs, { resources }));
  const configs = response instanceof Unknown ? [] : (response.results[0]?.configs ?? []);
  return new Map(configs.map(({ name, value }) => [name, value]));
}
