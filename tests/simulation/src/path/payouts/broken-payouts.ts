import type { BrokenPath } from '../broken-paths.ts';

const gate = 'client/src/calls/call-gate.ts';
const sender = 'client/src/calls/call-sender.ts';
const paysTwice = /^repeated/;

export const brokenPayouts: readonly BrokenPath[] = [
  {
    name: 'a run commits without reaching an earlier run’s call',
    finding: paysTwice,
    patches: [{ file: 'client/src/calls/run-calls.ts', find: 'gate.refuseCommit();', replace: '' }],
  },
  {
    name: 'a fallback follows a call that is in doubt',
    finding: paysTwice,
    patches: [{ file: gate, find: 'of this.#history.caught()', replace: 'of []' }],
  },
  {
    name: 'a 503 counts as a refusal',
    finding: paysTwice,
    patches: [{ file: 'client/src/calls/error-shapes.ts', find: '|55[0-4]', replace: '|503|55[0-4]' }],
  },
  {
    name: 'onGiveUp may refund without asking for the earlier calls',
    finding: paysTwice,
    patches: [{ file: 'client/src/consuming/earlier-calls.ts', find: '#isSeen = false', replace: '#isSeen = true' }],
  },
  {
    name: 'a call takes no permit',
    finding: /^too fast/,
    patches: [{ file: sender, find: 'const permit = call.rateLimit', replace: 'const permit = undefined' }],
  },
  {
    name: 'a 429 pauses no other call',
    finding: /^during a pause/,
    patches: [{ file: sender, find: 'if (rateLimit !== undefined)', replace: 'if (false)' }],
  },
];
