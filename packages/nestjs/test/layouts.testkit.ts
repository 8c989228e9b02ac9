/** Runs `ledger-service.mjs` in a project below the checkout. As in a workspace, it finds sendonce above itself, and may have its own Nest. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { compileCache } from '@sendonce/test-services/node-processes';
import { Client } from 'pg';
import { afterAll, beforeAll, onTestFinished } from 'vitest';

export const root: string = join(import.meta.dirname, '../../..');
export const nestPackages: readonly string[] = ['@nestjs/common', '@nestjs/core', '@nestjs/microservices'];

const modules = {
  common: '@nestjs/common',
  core: '@nestjs/core',
  microservices: '@nestjs/microservices',
  rxjs: 'rxjs',
  pg: 'pg',
  sendonce: '@sendonce/client',
  nestjs: '@sendonce/nestjs',
  memory: '@sendonce/transport-memory',
};

/** What the service reports with one copy of Nest. */
export const rightReport: object = {
  warnings: [],
  ledger: ['half', 'hidden', 'retried', 'scopedHalf'].flatMap((topic) => [`${topic} credit`, `${topic} debit`]),
  deadLetters: ['invalid', 'subclass', 'unprocessable', 'wrapped'],
  runs: {
    half: 2,
    scopedHalf: 2,
    hidden: 2,
    retried: 2,
    unprocessable: 1,
    invalid: 1,
    subclass: 1,
    wrapped: 1,
    namesake: 2,
    shared: 3,
    guarded: 1,
    request: 2,
  },
  payloads: Array(3).fill({ id: 1 }),
  scopes: 1,
  areKafka: [true, false],
  keepsStacks: true,
};

/** Creates a project for the test, with the entry points `main.mjs` and `main.cjs`. */
export function newProject(): string {
  const cache = join(import.meta.dirname, '../.cache');
  mkdirSync(cache, { recursive: true });
  const project = mkdtempSync(join(cache, 'layout-'));
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  const all = Object.entries({
    metadata: 'reflect-metadata',
    ...modules,
    service: join(import.meta.dirname, 'ledger-service.mjs'),
  });
  const write = (file: string, load: (name: string, from: string) => string): void => {
    const lines = all.map(([name, from]) => load(name, JSON.stringify(from)));
    const passOn = '(to, pattern, handler) => to.addHandler(pattern, handler, handler.isEventHandler)';
    writeFileSync(join(project, file), [...lines, `service.serve({ ${Object.keys(modules)} }, ${passOn});`].join('\n'));
  };
  write('main.mjs', (name, from) => `import * as ${name} from ${from};`);
  write('main.cjs', (name, from) => `const ${name} = require(${from});`);
  writeFileSync(join(project, 'package.json'), '{}');
  return project;
}

/** Starts a Postgres for the test file. The result runs an entry point on a new database, and resolves to its report. */
export function useService(): (file: string, variables?: NodeJS.ProcessEnv) => Promise<unknown> {
  let postgres: PostgresService;
  beforeAll(async () => {
    postgres = await startPostgres();
  });
  afterAll(() => postgres.close());
  return async (file, variables = {}) => {
    const name = `nest_${crypto.randomUUID().slice(0, 8)}`;
    const admin = new Client(postgres.url);
    await admin.connect();
    await admin.query(`CREATE DATABASE ${name}`).finally(() => admin.end());
    const env = { ...compileCache, DATABASE_URL: new URL(name, postgres.url).href, ...variables };
    const running = promisify(execFile)(process.execPath, ['--conditions=@sendonce/source', file], { env });
    onTestFinished(() => void running.child.kill('SIGKILL'));
    return JSON.parse((await running).stdout);
  };
}
