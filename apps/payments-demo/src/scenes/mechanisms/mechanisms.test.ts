import { expect, it } from 'vitest';
import { playScene } from '../stage.ts';
import { mechanisms } from './index.ts';

it.each([1, 2026])(
  'names five mechanisms, each with what the broker did and what happens without it (seed %i)',
  async (seed) => {
    const script = await playScene(mechanisms, seed);
    expect(script.filter((item) => item.type === 'check' && !item.held)).toEqual([]);

    const sections = script
      .map((item) =>
        'text' in item ? item.text : item.type === 'check' ? `${item.isBad ? '✗' : '✓'} ${item.claim}` : '',
      )
      .join('\n')
      .split(/^\d\. /m)
      .slice(1);
    expect(sections).toEqual([
      expect.stringMatching(/^The accumulator/),
      expect.stringMatching(/^Late sequence assignment/),
      expect.stringMatching(/^Retries at the front of the queue/),
      expect.stringMatching(/^An epoch bump after a delivery timeout/),
      expect.stringMatching(/^A long-lived pool/),
    ]);
    for (const section of sections) expect(section).toMatch(/^the broker.*^✓ .*^✗ without it/ms);
  },
);
