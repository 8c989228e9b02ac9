/**
 * How a test bed of `@sendonce/testing` learns of clients and of their mistakes, although no production code imports that package.
 *
 * A bed enters its Kafka cluster, its databases and the options of its `client()` in {@link testBeds}. `createClient` looks its options up
 * there, and lets the bed that it finds start the client, with a {@link Watcher}. In production the map is empty, so a client has no watcher.
 */
import type { Consumer } from '@sendonce/consumer';
import { sharedByCopies } from '@sendonce/kafka-protocol/common';
import type { Client } from './client.ts';
import type { ConsumeOptions } from './consuming/options.ts';
import type { FindingListener } from './database/findings.ts';
import type { IdleParts } from './idle.ts';
import type { Settings } from './settings/options.ts';

export interface Watcher {
  readonly onFinding: FindingListener;
  /** Gets the description of each call that commits by itself inside an ORM's transaction. */
  readonly onOmitted: (message: string) => void;
  /** Gets each consumer that has started, with a function that returns the place of its `consume` call. */
  onConsumer(consumer: Consumer, options: ConsumeOptions, site: () => string | null): void;
}

export interface WatchedClient extends Client {
  idleParts(): IdleParts;
}

/** Starts a client for a test bed, or refuses it. */
export type Admit = (settings: Settings, start: (watcher: Watcher) => Promise<WatchedClient>) => Promise<Client>;

/** Copies share the map, because a test runner may load a service's modules anew while the bed remains. */
export const testBeds: WeakMap<object, Admit> = sharedByCopies('test beds', new WeakMap());

export function testBedOf(options: object, { kafka, postgres }: Settings): Admit | undefined {
  return testBeds.get(options) ?? testBeds.get(kafka ?? options) ?? testBeds.get(postgres ?? options);
}
