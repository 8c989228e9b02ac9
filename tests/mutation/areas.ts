import { globSync } from 'node:fs';
import { rowsOfMap } from './guarantee.ts';

export interface Area {
  /** The sources to mutate. */
  readonly sources: readonly string[];
  /** The tests that should fail for a mutant. A surviving mutant runs all that cover it, so keep the list short. */
  readonly tests: readonly string[];
  /** The score, in percent, below which a run fails. Only an area that has been measured has one. */
  readonly minScore?: number;
  /** Whether strings stay as they are. Most are wording, which no test should pin, or SQL, which any test misses once it is empty. */
  readonly keepStrings?: boolean;
}

const dedupTests = [
  'packages/consumer-dedup/src/*.test.ts',
  'packages/consumer-dedup/src/{key,memory,job,processing,leases,failover,calls}/**/*.test.ts',
];

const producerTests = [
  'packages/producer-core/src/{accumulator,hooks,observe,producer,sender}/*.test.ts',
  'packages/producer-core/src/scenarios/!(*.ci|hostile-metadata).test.ts',
];

const folders: Readonly<Record<string, Area>> = {
  producer: {
    sources: [
      'packages/producer-core/src/partition/{batch-queue,in-flight-gate,leader-log,partition,resolution}.ts',
      'packages/producer-core/src/protocol/reply-table.ts',
      'packages/foundation/src/time/retry-policy.ts',
      'packages/transport-memory/src/log/{validation,batch-check,record-walk,producer-state}.ts',
    ],
    tests: [
      'packages/foundation/src/time/*.test.ts',
      'packages/producer-core/src/{partition,pool,producer,protocol,sender,time,transaction}/*.test.ts',
      'packages/producer-core/src/{observe,scenarios}/{health,idle-topics,linger,recreated-topics,unusable-topics}.test.ts',
      'packages/transport-memory/src/log/{validation,producer-state,batch-check,record-walk}.test.ts',
      'packages/transport-memory/src/scenarios/{kafka-vectors.ci,worked-example,restart}.test.ts',
    ],
    minScore: 85,
  },
  accumulator: {
    sources: ['packages/producer-core/src/accumulator/*.ts'],
    tests: [...producerTests, 'packages/producer-core/src/scenarios/hostile-metadata.test.ts'],
    minScore: 90,
  },
  sender: {
    sources: ['packages/producer-core/src/sender/*.ts'],
    tests: [...producerTests, 'packages/producer-core/src/transaction/{transactions,transaction-failures}.test.ts'],
    minScore: 90,
  },
  pool: {
    sources: ['packages/producer-core/src/pool/*.ts'],
    tests: ['packages/producer-core/src/{pool/*,observe/health,scenarios/caller-context}.test.ts'],
    minScore: 90,
  },
  commits: {
    sources: ['packages/consumer/src/partition/{commit-state,committer,transactional-commit}.ts'],
    tests: ['packages/consumer/src/partition/committer{,-checkpoints,-metadata}.test.ts'],
    minScore: 90,
  },
  dedup: {
    sources: [
      'packages/consumer-dedup/src/{job/{batch-plan,found},processing/{claimed-keys,shared-transaction-run},model/outcome}.ts',
    ],
    tests: [
      'packages/consumer-dedup/src/{deduplicator,hooks,model/outcome}.test.ts',
      'packages/consumer-dedup/src/{job/{batch-plan,shared-keys},processing/*}.test.ts',
      'packages/consumer-dedup/test/conformance-pglite.ci.test.ts',
    ],
    minScore: 90,
  },
  outbox: {
    sources: ['packages/outbox/src/relay/{row-buffer,topic-queue}.ts'],
    tests: ['packages/outbox/src/relay/{row-buffer,row-buffer-decisions,topic-queue}.test.ts'],
    minScore: 95,
  },
  'dedup-run': {
    sources: ['packages/consumer-dedup/src/{job,processing,failover,calls}/**/*.ts'],
    tests: [...dedupTests, 'packages/consumer-dedup/test/conformance-pglite.ci.test.ts'],
  },
  'dedup-leases': { sources: ['packages/consumer-dedup/src/**/lease-!(cases).ts'], tests: dedupTests },
  'dedup-keys': { sources: ['packages/consumer-dedup/src/key/**/*.ts'], tests: dedupTests },
  relay: {
    sources: ['packages/outbox/src/relay/**/*.ts'],
    tests: ['packages/outbox/src/{relay,scenarios}/**/*.test.ts', 'packages/outbox/test/relay.ci.test.ts'],
  },
};

const areas: Record<string, Area> = { ...folders };
for (const { name, source, tests, floor } of rowsOfMap()) {
  if (name in areas) throw new Error(`Two areas are named "${name}"; rename one.`);
  areas[name] = { sources: [source], tests, minScore: floor, keepStrings: true };
}

/** The areas that the scheduled workflow runs. */
export const guardedAreas: readonly string[] = Object.keys(areas).filter((name) => areas[name]!.minScore !== undefined);

export const areaName: string = process.env.AREA ?? 'producer';

/** The area that the environment variable AREA names. */
export function selectedArea(): Area {
  const area = areas[areaName];
  if (area === undefined) throw new Error(`AREA is "${areaName}"; use one of ${Object.keys(areas).join(', ')}.`);
  const stale = [...area.sources, ...area.tests].filter((pattern) => globSync(pattern).length === 0);
  if (stale.length > 0) throw new Error(`No file matches ${stale.join(', ')}; update tests/mutation/areas.ts.`);
  return area;
}
