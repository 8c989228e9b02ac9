import { execFile } from 'node:child_process';
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { PrismaPg } from '@prisma/adapter-pg';

const schema = `generator client {
  provider            = "prisma-client"
  output              = "generated"
  moduleFormat        = "esm"
  importFileExtension = "ts"
}

datasource db {
  provider = "postgresql"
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
  $queryRawUnsafe(sql: string): Promise<unknown[]>;
  $transaction(operations: Promise<unknown>[]): Promise<unknown>;
  $transaction<T>(work: (transaction: Prisma) => Promise<T>, options?: object): Promise<T>;
}

export interface GeneratedPrisma {
  readonly PrismaClient: new (options: { adapter: PrismaPg }) => Prisma;
  remove(): Promise<void>;
}

/** Runs `prisma generate` without any download. */
export async function generatePrismaClient(): Promise<GeneratedPrisma> {
  const cli = dirname(createRequire(import.meta.url).resolve('prisma/package.json'));
  const cwd = await mkdtemp(join(tmpdir(), 'sendonce-prisma-'));
  await writeFile(join(cwd, 'schema.prisma'), schema);
  await symlink(dirname(cli), join(cwd, 'node_modules'), 'junction');
  // The CLI downloads its migration engine unless this names an existing file. Generating does not use that engine.
  const env = { ...process.env, PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: '1' };
  await promisify(execFile)(process.execPath, [join(cli, 'build/index.js'), 'generate', '--no-hints'], { cwd, env });
  const { PrismaClient } = (await import(join(cwd, 'generated/client.ts'))) as GeneratedPrisma;
  return { PrismaClient, remove: () => rm(cwd, { recursive: true }) };
}
