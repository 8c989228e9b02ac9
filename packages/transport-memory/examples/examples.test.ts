import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';

it('the example in the README runs as it says, and is the file in examples/', async () => {
  const logged = vi.spyOn(console, 'log').mockImplementation(() => {});
  try {
    await import('./lost-reply.ts');
    expect(logged.mock.calls).toEqual([[0n, 1]]);
  } finally {
    logged.mockRestore();
  }
  const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8');
  const example = readFileSync(new URL('lost-reply.ts', import.meta.url), 'utf8');
  expect(readme).toContain(`\`\`\`ts\n${example}\`\`\``);
});

it('the test in the manual is the file in examples/, which runs with the others', () => {
  const page = readFileSync(join(import.meta.dirname, '../../../docs/reference/transports.md'), 'utf8');
  // The manual imports from the package `sendonce`.
  const example = readFileSync(new URL('lost-reply.test.ts', import.meta.url), 'utf8').replace(
    '@sendonce/',
    'sendonce/',
  );
  expect(page).toContain(`\`\`\`ts\n${example}\`\`\``);
});
