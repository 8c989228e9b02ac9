import { describe, expect, it } from 'vitest';
import { controls, withoutNeed } from './controls.ts';
import { watchableTimes } from './lab-cluster.ts';

const wordsOf = (text: string): number => text.split(/\s+/).length;

describe.each(controls)('“$label”', ({ label, expect: explain }) => {
  it.each([true, false])(
    'is a few short words, explained in twenty that need no others, with guards: %s',
    (hasGuards) => {
      const text = explain(watchableTimes, hasGuards);
      expect(wordsOf(label)).toBeLessThanOrEqual(4);
      expect(wordsOf(text), text).toBeLessThanOrEqual(20);
      expect(text).not.toMatch(/partition|timeout|offset|epoch|idempot|consumer|Kafka|\brepl(y|ies)\b/i);
    },
  );
});

it('says in ten words why something can’t be done', () => {
  for (const reason of Object.values(withoutNeed)) expect(wordsOf(reason), reason).toBeLessThanOrEqual(10);
});
