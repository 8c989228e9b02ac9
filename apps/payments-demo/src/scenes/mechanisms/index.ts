import type { Scene } from '../stage.ts';
import { accumulator } from './accumulator.ts';
import { epochBump } from './epoch-bump.ts';
import { lateSequenceAssignment } from './late-sequence-assignment.ts';
import { longLivedPool } from './long-lived-pool.ts';
import { retriesAtTheFront } from './retries-at-the-front.ts';

export const mechanisms: Scene = {
  title: 'The producer’s five mechanisms',
  async play(stage) {
    stage.say(
      'The part of a service that sends is a producer, what it sends are records, and each log is a partition. ' +
        'Each mechanism runs in our producer, then a hand-written one tries without it. ' +
        'Each try starts over on a new in-memory broker. In 1 to 4, it already has payment 0, with sequence 0.',
    );
    for (const show of [accumulator, lateSequenceAssignment, retriesAtTheFront, epochBump, longLivedPool])
      await show(stage);
  },
};
