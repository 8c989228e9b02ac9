import type { ConsumerMessage } from '@sendonce/consumer';
import type { CallLookup } from '../command-line/surroundings.ts';
import { callRowsOf } from '../databases/call-store.ts';
import { callsWithKeys, hasCalls } from '../databases/calls.ts';
import { fieldsOf, sightingOf } from '../kafka/matching.ts';
import { clauseOf } from '../model/error-clause.ts';
import { callLine } from '../model/key-text.ts';
import { originOf, type RecordedCall } from '../model/sightings.ts';
import { callsFor, possibleKeysOf } from '../timeline/calls.ts';
import { Gaps } from './sources.ts';
import type { Stores } from './stores.ts';

/** For each dead letter, the calls that its handler made before it failed. */
export async function callsOfLetters(
  stores: Stores,
  letters: readonly ConsumerMessage[],
  gaps: Gaps,
): Promise<RecordedCall[][]> {
  if (letters.length === 0) return [];
  const withCalls = await gaps.readEach(stores.databases, async (each) => ((await hasCalls(each)) ? [each] : []));
  if (withCalls.length === 0 && (await gaps.redisOf(stores)) === null) return letters.map(() => []);
  const failures = letters.map((letter) => {
    const seen = sightingOf(letter, { role: 'dead-letters', topicId: undefined });
    if (!('move' in seen)) return null;
    const record = { ...originOf(seen), fields: fieldsOf(letter) };
    return { record, group: seen.move.group, keys: possibleKeysOf(record) };
  });
  const keys = failures.flatMap((failure) => failure?.keys ?? []);
  const calls = [
    ...(await gaps.readEach(withCalls, (database) => callsWithKeys(database, keys))),
    ...(await gaps.readRedis(stores, (redis) => redis.readKeys(keys))).flatMap((event) => callRowsOf(event)),
  ];
  const byKey = Map.groupBy(calls, ({ key }) => key.toString('latin1'));
  return failures.map((failure) => {
    if (failure === null) return [];
    const { record, group } = failure;
    const own = [...new Set(failure.keys.flatMap((key) => byKey.get(key.toString('latin1')) ?? []))].filter(
      ({ namespace, groups }) => group === null || namespace === group || groups.includes(group),
    );
    return callsFor(record, own, false);
  });
}

/** For one run of `dead-letters`, which must work while a database is down. */
export function callLookupOf(stores: () => Promise<Stores>): CallLookup {
  const gaps = new Gaps();
  return async (letters, report) => {
    const reported = gaps.parts.length;
    const opened = await stores().catch((error: unknown) => void gaps.add('the stores', { reason: clauseOf(error) }));
    const calls = opened ? await callsOfLetters(opened, letters, gaps) : [];
    for (const { subject, reason } of gaps.parts.slice(reported))
      report(`Recorded calls are unknown: ${subject}: ${reason}.`);
    return calls.map((own) => own.map((call) => ({ json: call, line: callLine(call) })));
  };
}
