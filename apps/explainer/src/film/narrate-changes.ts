import type { Fault } from '../story/story.ts';
import type { Trace } from '../story/trace.ts';
import type { Line } from './film.ts';
import { narrate } from './narrate.ts';

/** What a visitor has made of a story. */
export interface Changes {
  readonly faults: readonly Fault[];
  readonly numbers: boolean;
  /** Whether there is a switch for the numbers. */
  readonly hasSwitch: boolean;
}

/** After the last sentence there was time to look. */
const pauseMs = 2_200;

const howToLose = 'an acknowledgement: tap a green tick while it flies.';

type Task = Pick<Line, 'say' | 'aim'>;

/** What they have not seen yet. */
function nextToTry({ faults, numbers, hasSwitch }: Changes): Task {
  const has = (what: Fault['what']): boolean => faults.some((fault) => fault.what === what);
  if (!numbers)
    return { say: 'Now switch the sequence numbers on, below, and see the same failure again.', aim: 'numbers' };
  if (!has('lose-reply')) return { say: `Now lose ${howToLose}`, aim: 'reply' };
  if (!has('kill-broker')) return { say: 'Now kill the leader: tap it.', aim: 'leader' };
  if (hasSwitch)
    return { say: 'Now switch the sequence numbers off, below, and see the same failures again.', aim: 'numbers' };
  return { say: 'What else can you break?', aim: 'anything' };
}

/** A story that the visitor has changed, in sentences from its beginning to its end: there is always one that says what to do. */
export function narrateChanges(trace: Trace, changes: Changes): Line[] {
  const { faults, numbers, hasSwitch } = changes;
  const how = numbers ? 'with sequence numbers' : 'without sequence numbers';
  if (faults.length === 0) {
    return [{ atMs: 0, say: `${hasSwitch ? `Now ${how}. ` : ''}Lose ${howToLose}`, aim: 'reply' }];
  }
  const captions = narrate(trace, Math.min(...faults.map(({ atMs }) => atMs)));
  const lines: Line[] = [
    { atMs: 0, say: hasSwitch ? `From the start, ${how}.` : 'Something is about to break.' },
    ...captions,
  ];
  const nextMs = lines.at(-1)!.atMs + pauseMs;
  if (captions.length > 0 && nextMs < trace.lengthMs) lines.push({ atMs: nextMs, ...nextToTry(changes) });
  return lines;
}
