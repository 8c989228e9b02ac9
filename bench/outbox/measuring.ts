import type { Subject } from './subjects.ts';

/** Reads the flags with these names as positive integers. */
export function countsOf<Name extends string>(
  flags: Readonly<Record<NoInfer<Name>, string>>,
  names: readonly Name[],
): Record<Name, number> {
  const entries = names.map((name) => {
    const count = Number(flags[name]);
    if (Number.isSafeInteger(count) && count > 0) return [name, count];
    throw new RangeError(`--${name} must be a positive integer, not ${flags[name]}.`);
  });
  return Object.fromEntries(entries);
}

export const quantile = (samples: readonly number[], share: number): number =>
  samples.toSorted((a, b) => a - b)[Math.floor(samples.length * share)]!;

/** Drains a prepared backlog. Returns the records per second from the first acknowledgement to the last, so that no relay's start-up counts. */
export async function drainRate(subject: Subject, rows: number): Promise<number> {
  console.error(`${subject.name}: ${rows} rows`);
  const done = Promise.withResolvers<number>();
  let left = rows;
  let first: { readonly atMs: number; readonly left: number } | undefined;
  const stop = await subject.start((records) => {
    first ??= { atMs: performance.now(), left: rows - records };
    left -= records;
    if (left <= 0) done.resolve(performance.now());
  });
  const endMs = await done.promise;
  await stop();
  return (first!.left / (endMs - first!.atMs)) * 1_000;
}
