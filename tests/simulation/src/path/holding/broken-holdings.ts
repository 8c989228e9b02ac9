import type { BrokenPath } from '../broken-paths.ts';

const checkpoints = 'consumer-dedup/src/failover/concurrent-checkpoints.ts';

export const brokenHoldings: readonly BrokenPath[] = [
  {
    name: 'a new owner does not check the commit count after a failover',
    finding: /^lost/,
    patches: [{ file: checkpoints, find: 'previous !== null && reaches(found, previous)', replace: 'true' }],
  },
  {
    name: 'a running owner does not check the commit count after a failover',
    finding: /^(lost|reordered)/,
    patches: [{ file: checkpoints, find: '!reaches(rowOf(counter.row), counter.stored)', replace: 'false' }],
  },
  {
    name: 'a held key’s later message is taken for finished',
    finding: /^lost/,
    patches: [
      {
        file: 'consumer/src/partition/metadata/held-keys.ts',
        find: 'each.offset <= offset',
        replace: 'each.offset === Number(offset)',
      },
    ],
  },
  {
    name: 'a new owner ignores what has finished beyond the committed offset',
    finding: /^repeated (effect|dead letter)/,
    patches: [
      { file: 'consumer/src/start/start-at.ts', find: 'heldKeysIn(commit.metadata, commit.offset)', replace: 'null' },
    ],
  },
  {
    name: 'a message overtakes a predecessor that a failover has lost',
    finding: /^reordered/,
    patches: [
      {
        file: 'consumer-dedup/src/failover/key-order.ts',
        find: 'Math.max(storedTo, Number(predecessor?.provenBy ?? 0))',
        replace: '0',
      },
    ],
  },
  {
    name: 'a skipped message runs when it is read again',
    finding: /^effect after a skip/,
    patches: [
      {
        file: 'consumer/src/work/holding-keys.ts',
        find: 'if (skips.forbids(partition, message))',
        replace: 'if (false)',
      },
    ],
  },
  {
    name: 'every waiting key retries by its own backoff',
    finding: /^flooded provider/,
    patches: [{ file: 'consumer/src/work/retry-pacer.ts', find: 'queue.due.add(retry)', replace: 'retry.start()' }],
  },
  {
    name: 'the search for a crashing message does not run out',
    finding: /^slow catch-up/,
    patches: [{ file: 'consumer/src/work/suspects.ts', find: 'crashes.runsOut(lock.aloneMs)', replace: 'false' }],
  },
  {
    name: 'the lag leaves out what a recovered key has left',
    finding: /^wrong lag/,
    patches: [
      { file: 'consumer/src/partition/key-queues.ts', find: 'count += queue.entries.length', replace: 'count += 0' },
    ],
  },
];
