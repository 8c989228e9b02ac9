export interface Area {
  /** The sources to mutate. */
  readonly sources: readonly string[];
  /** The tests that should fail for a mutant. A surviving mutant runs all that cover it, so keep the list short. */
  readonly tests: readonly string[];
}

const areas: Readonly<Record<string, Area>> = {
  producer: {
    sources: [
      'packages/producer-core/src/partition/{batch-line,gate,leader-log,partition,resolution}.ts',
      'packages/producer-core/src/protocol/reply-table.ts',
      'packages/producer-core/src/time/retry-policy.ts',
      'packages/transport-memory/src/log/{validation,batch-check,record-walk,producer-state}.ts',
    ],
    tests: [
      'packages/producer-core/src/{partition,protocol,sender,time,transaction}/*.test.ts',
      'packages/producer-core/src/**/{producer*,health,idle-topics,linger,recreated-topics,unusable-topics}.test.ts',
      'packages/transport-memory/src/log/{validation,producer-state,batch-check,record-walk}.test.ts',
      'packages/transport-memory/src/scenarios/{kafka-vectors,worked-example,restart}.test.ts',
    ],
  },
  commits: {
    sources: ['packages/consumer/src/**/*commit*.ts', 'packages/consumer/src/**/commit*/*.ts'],
    tests: [
      'packages/consumer/src/**/*commit*.test.ts',
      'packages/consumer/src/scenarios/{closing,group-failures,offset-expiry,rebalance,transactions,working}.test.ts',
    ],
  },
  dedup: {
    sources: ['packages/consumer-dedup/src/run/**/*.ts'],
    tests: [
      'packages/consumer-dedup/src/{.,run,memory}/*.test.ts',
      'packages/consumer-dedup/test/conformance-pglite.test.ts',
    ],
  },
  'dedup-keys': {
    sources: ['packages/consumer-dedup/src/key/**/*.ts'],
    tests: ['packages/consumer-dedup/src/{.,key}/*.test.ts'],
  },
  outbox: {
    sources: ['packages/outbox/src/relay/**/*.ts'],
    tests: ['packages/outbox/src/{relay,scenarios}/**/*.test.ts', 'packages/outbox/test/relay.test.ts'],
  },
};

export const areaName: string = process.env.AREA ?? 'producer';

/** The area that the environment variable AREA names. */
export function selectedArea(): Area {
  const area = areas[areaName];
  if (area === undefined) throw new Error(`AREA is "${areaName}"; use one of ${Object.keys(areas).join(', ')}.`);
  return area;
}
