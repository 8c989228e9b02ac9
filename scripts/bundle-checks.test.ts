import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';

const manifest = {
  name: 'built',
  type: 'module',
  exports: { '.': { default: './dist/index.js', require: './dist/cjs/index.cjs' } },
};

/** Runs a build script in a package that has one module. */
function build(script: string, input: string, source: string) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'sendonce build #'));
  const files = {
    'package.json': JSON.stringify(manifest),
    'node_modules/kafkajs-original/index.js': '',
    'node_modules/@stablelib/snappy/LICENSE': '',
    [input]: source,
  };
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder.path, file)), { recursive: true });
    writeFileSync(join(folder.path, file), text);
  }
  return spawnSync(process.execPath, [join(import.meta.dirname, script)], { cwd: folder.path, encoding: 'utf8' });
}

describe.each([
  ['bundle-commonjs.ts', 'dist/index.js'],
  ['bundle-kafkajs.ts', 'src/index.ts'],
])('%s', (script, input) => {
  it('succeeds if its output loads', () => {
    expect(build(script, input, "import 'kafkajs-original';")).toMatchObject({ status: 0 });
  });

  it('fails, and names the cause, if its output cannot be loaded', () => {
    const { status, stderr } = build(script, input, "import 'not-installed';");
    expect(stderr).toMatch(/output cannot be loaded.*not-installed/s);
    expect(status).toBe(1);
  });
});

it('a resolved Windows path is bundled, and a package is not', async () => {
  vi.doMock('node:path', () => import('node:path/win32'));
  onTestFinished(() => vi.doUnmock('node:path'));
  const { externalExcept } = await import('./bundle-checks.ts');
  const ids = ['./errors.js', String.raw`C:\clone\errors.js`, String.raw`\\server\clone\errors.js`, 'pg'];
  expect(ids.filter(externalExcept(/^\./))).toEqual(['pg']);
});
