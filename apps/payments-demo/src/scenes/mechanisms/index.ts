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
      'Each mechanism is shown in our producer, and then we try without it. Every try has a new broker. ' +
        'In the first four, its log already has payment 0, with sequence 0 at offset 0.',
    );
    for (const show of [accumulator, lateSequenceAssignment, retriesAtTheFront, epochBump, longLivedPool])
      await show(stage);
  },
};
