import { test } from 'vitest';
import { expectExactlyOnce } from './producing.testkit.ts';

test('a minute of faults, with a seed that is always the same', () => expectExactlyOnce(20_261, 1), 600_000);
