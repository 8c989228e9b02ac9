import { breakIt } from '../src/chapters/double-payment.ts';
import { play } from '../src/story/play.ts';
import type { Fault } from '../src/story/story.ts';

// Bundled for a browser by `page.long.test.ts`, to compare what producer and broker do there with what they do in Node.

const faults: readonly Fault[] = [
  { what: 'lose-reply', nth: 2, atMs: 4_000 },
  { what: 'kill-broker', brokerId: 1, atMs: 9_000 },
  { what: 'restart-service', atMs: 20_000 },
];

export const playAll = () => play({ ...breakIt.story, faults });
