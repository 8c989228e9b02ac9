import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { listings } from '@sendonce/test-services/manual';
import { repositoryRoot } from '../workspaces.ts';

// kafkajs, which the hidden code uses, causes that warning. Optimizing PGlite's WebAssembly would take seconds.
export const flags = ['--conditions=@sendonce/source', '--disable-warning=TimeoutNegativeWarning', '--liftoff-only'];

export function run(file: string, env: Record<string, string>, cwd = repositoryRoot) {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(KAFKA_|PG|DATABASE_URL)/.test(name));
  return promisify(execFile)(process.execPath, [...flags, file], {
    cwd,
    env: { ...Object.fromEntries(inherited), NO_COLOR: '1', ...env },
    timeout: 90_000,
    killSignal: 'SIGKILL',
  });
}

export const gettingStarted = 'docs/guide/getting-started.md';
/** What that page says billing prints last. */
export const result = listings.firstOutput();

/** The limit for anything on a busy CI machine. */
export const slowMs = 100_000;
/** Replaces the time limits in a file of the Testing page, which suit a developer's machine. */
export const withSlowLimits = (code: string): string => code.replaceAll(/\b\d+_000\b/g, String(slowMs));
