import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { PrismaPg } from '@prisma/adapter-pg';

const schemaFor = (engineType: string, needsUrl: boolean) => `generator client {
  provider            = "prisma-client"
  engineType          = "${engineType}"
  output              = "generated"
  moduleFormat        = "esm"
  importFileExtension = "ts"
}

datasource db {
  provider = "postgresql"
  ${needsUrl ? 'url = env("DATABASE_URL")' : ''}
}

model Leg {
  run String
  leg String

  @@id([run, leg])
  @@map("legs")
}
`;

/** The part of the generated client that the tests use. Its own types do not exist until it is generated. */
export interface Prisma {
  readonly leg: {
    create(args: { data: { run: string; leg: string } }): Promise<unknown>;
    count(args: { where: { run: string } }): Promise<number>;
  };
  $connect(): Promise<void>;
  $queryRawUnsafe(sql: string): Promise<unknown[]>;
  $transaction(operations: Promise<unknown>[]): Promise<unknown>;
  $transaction<T>(work: (transaction: Prisma) => Promise<T>, options?: object): Promise<T>;
}

export interface GeneratedPrisma {
  readonly PrismaClient: new (options: { adapter: PrismaPg }) => Prisma;
  /** The generated module, for another process to import. */
  readonly file: string;
  remove(): Promise<void>;
}

/** Runs `prisma generate` without any download. `require` chooses the installation, and `library` is Prisma 6's Rust engine. */
export async function generatePrismaClient(
  require: NodeJS.Require = createRequire(import.meta.url),
  engineType: 'client' | 'library' = 'client',
): Promise<GeneratedPrisma> {
  const cli = dirname(require.resolve('prisma/package.json'));
  const { version } = JSON.parse(await readFile(join(cli, 'package.json'), 'utf8')) as { version: string };
  const schema = schemaFor(engineType, version.startsWith('6.'));
  const cwd = await mkdtemp(join(tmpdir(), 'sendonce-prisma-'));
  await writeFile(join(cwd, 'schema.prisma'), schema);
  await symlink(dirname(cli), join(cwd, 'node_modules'), 'junction');
  // The CLI downloads its engines unless these variables name existing files. Generating does not use the engines.
  const env = {
    ...process.env,
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    PRISMA_QUERY_ENGINE_LIBRARY: process.execPath,
    CHECKPOINT_DISABLE: '1',
  };
  await promisify(execFile)(process.execPath, [join(cli, 'build/index.js'), 'generate', '--no-hints'], { cwd, env });
  const file = join(cwd, 'generated/client.ts');
  const { PrismaClient } = (await import(file)) as GeneratedPrisma;
  return { PrismaClient, file, remove: () => rm(cwd, { recursive: true }) };
}
