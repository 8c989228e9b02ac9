import {
  type CallInspector,
  callKeyOf,
  type InspectedCall,
  type InspectedEvent,
  inspectedCalls,
  type MessageSource,
} from '@sendonce/consumer-dedup/internal';
import type { CallRow, Position } from '../model/sightings.ts';
import { isoTimeOf } from './times.ts';

/** The call records of one database, or of one prefix in Redis. */
export interface CallStore {
  readonly name: string;
  readonly calls: CallInspector;
  /** The groups that are known to use a namespace. */
  groupsOf(namespace: string): readonly string[];
}

/** Runs `work` on a store, connecting for as long as that takes. */
export type WithStore = <T>(work: (store: CallStore) => Promise<T>) => Promise<T>;

export function positionOf({ topic, partition, offset }: MessageSource): Position | null {
  return topic === null || partition === null || offset === null ? null : { topic, partition, offset: String(offset) };
}

/** Oldest first. */
export function callRowsOf(
  event: InspectedEvent,
  groupsOf: CallStore['groupsOf'] = () => [],
  showsResults = false,
): CallRow[] {
  return inspectedCalls(event).map((call) => callRowOf(event, call, groupsOf, showsResults));
}

export function callRowOf(
  { eventNamespace: namespace, key, handled }: InspectedEvent,
  { name, outcome, atMs, madeFor, result, failedResponse }: InspectedCall,
  groupsOf: CallStore['groupsOf'],
  showsResults = false,
): CallRow {
  const groups = [...new Set([...(madeFor?.groupId === undefined ? [] : [madeFor.groupId]), ...groupsOf(namespace)])];
  return {
    ...{ namespace, groups, key, name, outcome, time: isoTimeOf(atMs) },
    position: handled && positionOf(handled),
    providerKey: callKeyOf(namespace, key, name),
    isUnsettled: handled !== null && outcome !== 'failed',
    ...(showsResults && { result }),
    ...(showsResults && failedResponse && { failedResponse }),
  };
}
