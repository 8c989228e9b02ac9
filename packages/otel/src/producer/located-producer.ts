import type { ProducerInfo } from '@sendonce/producer-core';
import type { BrokerAddress } from '../attributes.ts';

/** Producers of earlier releases lack these methods. */
export interface LocatedProducer extends ProducerInfo {
  clusterId?(): string | null;
  broker?(brokerId: number): BrokerAddress | null;
}
