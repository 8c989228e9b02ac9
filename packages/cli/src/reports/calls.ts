/** Lists the calls that may have had an effect. Each reading keeps a bounded number of them, however many are recorded. */

import {
  type CallScan,
  type InspectedCall,
  type InspectedEvent,
  inspectedCalls,
} from '@sendonce/consumer-dedup/internal';
import { type CallStore, callRowOf } from '../databases/call-store.ts';
import { byTime, type ListedCall } from '../model/sightings.ts';
import { wantedKeyOf } from '../model/wanted-key.ts';
import { recordedCallOf } from '../timeline/calls.ts';
import { Gaps, type UnknownPart } from './sources.ts';
import type { Stores } from './stores.ts';

/** No record says whether its request is still running. Within this time, it usually is. */
const recentMs = 60_000;
/** `status` is repeated, so it reads the calls of no more events than this in each pass. */
export const eventsOfStatus = 2_000;
export const wholeScan: CallScan = { pageSize: 5_000 };

export interface CallFilter {
  /** Group IDs or namespaces. */
  readonly groups?: readonly string[] | undefined;
  readonly name?: string | undefined;
}

/** What `calls list --json` prints. */
export interface CallList {
  /** The unsettled calls first, and the oldest of each state first. */
  readonly calls: readonly ListedCall[];
  /** Of all that match, also beyond the limit. */
  readonly counts: Readonly<Record<ListedCall['state'], number>>;
  readonly searched: readonly string[];
  readonly unknown: readonly UnknownPart[];
}

/** A call before its call key is derived, which would take most of the time of a long list. */
interface FoundCall {
  readonly store: CallStore;
  readonly event: InspectedEvent;
  readonly call: InspectedCall;
  readonly state: ListedCall['state'];
}

/** Returns those of an event's calls that match, and that may have had an effect. */
export function callsOfEvent(store: CallStore, event: InspectedEvent, { groups, name }: CallFilter = {}): FoundCall[] {
  const { eventNamespace: namespace, handled } = event;
  const isOfGroup = ({ madeFor }: InspectedCall): boolean =>
    groups?.some((id) => id === namespace || id === madeFor?.groupId || store.groupsOf(namespace).includes(id)) ?? true;
  return inspectedCalls(event)
    .filter((call) => call.outcome !== 'failed' && (name ?? call.name) === call.name && isOfGroup(call))
    .map((call) => {
      const state = handled !== null ? 'unsettled' : Date.now() - call.atMs < recentMs ? 'recent' : 'open';
      return { store, event, call, state };
    });
}

export function listedCallOf({ store, event, call, state }: FoundCall, showsValues = false): ListedCall {
  const row = callRowOf(event, call, store.groupsOf, showsValues);
  const { namespace, groups } = row;
  const position = row.position ?? (call.madeFor ? wantedKeyOf(call.madeFor.position).position : null);
  return { group: groups[0] ?? namespace, namespace, position, state, ...recordedCallOf(row) };
}

const ranks = { unsettled: 0, open: 1, recent: 2 };
const inOrder = (one: FoundCall, other: FoundCall): number =>
  ranks[one.state] - ranks[other.state] || one.call.atMs - other.call.atMs;

export async function callListOf(
  stores: Stores,
  options: CallFilter & { readonly limit: number; readonly showsValues?: boolean | undefined },
): Promise<CallList> {
  const { limit, showsValues = false } = options;
  const gaps = new Gaps();
  const counts = { unsettled: 0, open: 0, recent: 0 };
  const searched: string[] = [];
  stores.session.onProgress('Reading recorded calls');
  const found = await gaps.readCalls(stores, async (store) => {
    let first: FoundCall[] = [];
    for await (const page of store.calls.pages(wholeScan)) {
      const own = page.flatMap((event) => callsOfEvent(store, event, options));
      for (const { state } of own) counts[state]++;
      first = first.concat(own).sort(inOrder).slice(0, limit);
    }
    searched.push(store.name);
    return showsValues ? withResults(store, first) : first;
  });
  const calls = found.sort(inOrder).slice(0, limit);
  return {
    calls: calls.map((each) => listedCallOf(each, showsValues)),
    counts,
    searched: searched.sort(),
    unknown: gaps.parts,
  };
}

/** Reads the calls again, since a scan leaves out their results. */
async function withResults(store: CallStore, calls: readonly FoundCall[]): Promise<FoundCall[]> {
  const events = await store.calls.read(calls.map(({ event }) => event));
  return calls.flatMap(({ event: { namespace, key }, call: { name } }) => {
    const event = events.find((each) => each.namespace === namespace && each.key.equals(key));
    return event === undefined ? [] : callsOfEvent(store, event, { name });
  });
}

/** The calls that `status` has read in one store. */
export interface StoreCalls {
  readonly store: string;
  /** Oldest first. */
  readonly calls: readonly ListedCall[];
  /** Whether there are calls beyond those that were read, and whether unsettled ones may be among them. */
  readonly hasMore: boolean;
  readonly mayHideUnsettled: boolean;
}

export async function boundedCallsOf(store: CallStore, filter: CallFilter): Promise<StoreCalls> {
  const any = await firstEventsOf(store, false);
  const handled = any.hasMore ? await firstEventsOf(store, true) : any;
  const events = [
    ...handled.events.filter((event) => event.handled !== null),
    ...any.events.filter((event) => event.handled === null),
  ];
  const calls = events.flatMap((event) => callsOfEvent(store, event, filter));
  return {
    store: store.name,
    calls: calls.map((each) => listedCallOf(each)).sort(byTime),
    hasMore: any.hasMore,
    mayHideUnsettled: handled.hasMore,
  };
}

async function firstEventsOf(
  { calls }: CallStore,
  onlyHandled: boolean,
): Promise<{ readonly events: readonly InspectedEvent[]; readonly hasMore: boolean }> {
  const events: InspectedEvent[] = [];
  for await (const page of calls.pages({ onlyHandled, pageSize: eventsOfStatus + 1 })) {
    events.push(...page);
    if (events.length > eventsOfStatus) return { events, hasMore: true };
  }
  return { events, hasMore: false };
}
