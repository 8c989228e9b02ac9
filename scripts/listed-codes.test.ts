import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { repositoryRoot } from './workspaces.ts';

const prelude = `
import { type ErrorCode, fieldOf, log, type LogEntry, SendonceError, TransportError, type WarningCode } from '@sendonce/foundation';
declare const error: SendonceError, entry: LogEntry, text: string;`;

const usesOf = (errorCode: string, warningCode: string): string[] => [
  `new SendonceError('', { code: '${errorCode}' });`,
  `new TransportError('', { sent: 'no', code: '${errorCode}' });`,
  `error.code === '${errorCode}';`,
  `fieldOf(error, 'code') === '${errorCode}';`,
  `log(undefined, 'warn', '', { code: '${warningCode}' });`,
  `entry.code === '${warningCode}';`,
];

const refused = (line: string): string => `// @ts-expect-error\n${line}`;

function expectToCompile(config: string, lines: readonly string[]): void {
  const cache = join(repositoryRoot, '.cache');
  mkdirSync(cache, { recursive: true });
  using scratch = mkdtempDisposableSync(join(cache, 'codes-'));
  const project = { extends: join(repositoryRoot, config), include: ['program.ts'] };
  writeFileSync(join(scratch.path, 'tsconfig.json'), JSON.stringify(project));
  writeFileSync(join(scratch.path, 'program.ts'), [prelude, ...lines].join('\n'));
  const tsc = join(repositoryRoot, 'node_modules/typescript/bin/tsc');
  const { status, stdout } = spawnSync(process.execPath, [tsc, '-p', scratch.path, '--noEmit'], { encoding: 'utf8' });
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
}

describe('the types of codes', { timeout: 60_000 }, () => {
  it('accept only listed codes in the build of a package', () => {
    expectToCompile('tsconfig.package.json', [
      ...usesOf('CONFIG', 'SENDONCE_OUTAGE'),
      ...usesOf('CONFGI', 'SENDONCE_OUTGAE').map(refused),
    ]);
  });

  it('accept any string in an application, unless it asks for the lists', () => {
    expectToCompile('tsconfig.base.json', [
      ...usesOf('MINE', 'MY_WARNING'),
      'class Wide extends SendonceError { override readonly code: string = text; }',
      "class Narrow extends SendonceError { override readonly code = 'MINE'; }",
      "const fake: LogEntry = { level: 'warn', message: '', code: text };",
      "if (error.code === 'CONFIG' || error.code === 'MINE') ({ CONFIG: 400, MINE: 500 })[error.code];",
      "const counts: Record<SendonceError['code'], number> = {};",
      "(error.code as ErrorCode) === 'CONFIG';",
      "(entry.code as WarningCode) === 'SENDONCE_OUTAGE';",
      refused("(error.code as ErrorCode) === 'CONFGI';"),
      refused("(entry.code as WarningCode) === 'SENDONCE_OUTGAE';"),
    ]);
  });
});
