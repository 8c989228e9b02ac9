import type { Load } from './load.ts';
import type { RecordShape } from './records.ts';
import type { Route } from './target.ts';

export interface ProduceCase extends Omit<RecordShape, 'topic'>, Route {
  readonly label: string;
  readonly load: Load;
  readonly compression?: 'zstd' | 'lz4' | undefined;
}

/** Callers pass arrays, because KafkaJS and platformatic send a request for each call. */
const usual = { isEvent: true, valueBytes: 1_000, partitions: 12, load: '4x500' } as const;

/** Production settings. In the distant case a single caller waits for each array, so every extra round trip shows. */
export const productionCases: Readonly<Record<string, ProduceCase>> = {
  plain: { ...usual, label: '1 KB' },
  tls: { ...usual, label: 'TLS', tls: true },
  'zstd-30ms': { ...usual, label: 'zstd, 30 ms away', compression: 'zstd', roundTripMs: 30, load: '1x1000' },
};

function nameOf(load: Load): string {
  if (load === 'enqueue') return 'no wait';
  if (load.endsWith('/s')) return load;
  const [callers, length] = load.split('x');
  return `${callers} caller${callers === '1' ? '' : 's'}${length === undefined ? '' : `, arrays of ${length}`}`;
}

/** Returns a case for each load at each distance. */
export function casesOf(
  settings: Omit<ProduceCase, 'label' | 'load'>,
  loads: readonly Load[],
  roundTripsMs: readonly number[] | undefined,
): ProduceCase[] {
  const direct = loads.map((load) => ({ ...settings, load, label: nameOf(load) }));
  if (roundTripsMs === undefined) return direct;
  return roundTripsMs.flatMap((roundTripMs) =>
    direct.map((each) => ({ ...each, roundTripMs, label: `${each.label}, ${roundTripMs} ms away` })),
  );
}

/** Says whether a subject can run a case. */
export function supports(subject: string, { load, compression, partitions, tls }: ProduceCase): boolean {
  if (subject === 'sendonce') return true;
  if (subject === 'probe') return partitions === 1 && compression === undefined && /^(\d+|enqueue)$/.test(load);
  if (subject === 'franz-go' || subject === 'java') return load === 'enqueue' && !tls;
  // KafkaJS needs plug-ins for these codecs, and kafka-ts only decompresses.
  return load !== 'enqueue' && (compression === undefined || /^(platformatic|confluent)/.test(subject));
}
