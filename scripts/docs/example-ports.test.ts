/** Runs each example's `dev` script with a stand-in for npm, which prints what each program would be given. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';

const npm = 'npm() { echo "$3 $PORT $PROVIDER_URL"; }';

function startedBy(project: string, port: string | undefined): Record<string, string[]> {
  const { scripts } = JSON.parse(readFileSync(join(repositoryRoot, 'examples', project, 'package.json'), 'utf8'));
  const env = { PATH: process.env.PATH, PORT: port };
  const lines = execFileSync('sh', ['-c', `${npm}; ${scripts.dev}`], { env, encoding: 'utf8' }).split('\n');
  return Object.fromEntries(lines.map((line) => line.split(' ')).map(([script, ...values]) => [script, values]));
}

describe.skipIf(process.platform === 'win32').each([
  [undefined, '3001'],
  ['3001', '3002'],
  ['8080', '8081'],
])('with PORT=%s, npm run dev', (port, next) => {
  it('gives checkout’s provider the next port, and tells the payment service', () => {
    expect(startedBy('checkout', port)).toMatchObject({
      'dev:order': [port ?? '', expect.any(String)],
      provider: [next, expect.any(String)],
      'dev:payment': [expect.any(String), `http://127.0.0.1:${next}`],
    });
  });

  it('gives invoicing’s billing service the next port', () => {
    expect(startedBy('invoicing', port)).toMatchObject({ 'dev:shop': [port ?? '', ''], 'dev:billing': [next, ''] });
  });
});
