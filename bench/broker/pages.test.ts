import { expect, it } from 'vitest';
import { withTable } from './pages.ts';

it('a table replaces the one before it, and only there', () => {
  const page = 'before\n\n<!-- speed -->\n\n| old |\n\n<!-- /speed -->\n\nafter\n';
  const written = withTable(page, 'speed', '| new |');
  expect(written).toBe('before\n\n<!-- speed -->\n\n| new |\n\n<!-- /speed -->\n\nafter\n');
  expect(withTable(written, 'speed', '| new |')).toBe(written);
  expect(() => withTable(page, 'memory', '')).toThrow('no section marked "memory"');
});
