/**
 * Finds the programs that a test file needs, so that `npm test` can leave the file out on a machine that lacks one. A file needs a program
 * if it starts that program, or if test code that it imports does.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Program, programs } from '@sendonce/test-services/programs';
import { importsOf } from './boundaries/imports.ts';
import { repositoryPath } from './workspaces.ts';

const testCode = /(\.testkit|\/test\/.*)\.ts$/;
const kafka = [programs.java, programs.maven];

/** The calls that start programs. A call without arguments takes the server that its variable names, if that is set. */
const starts: readonly (readonly [call: RegExp, needs: readonly Program[], variable?: string])[] = [
  [/\bstartKafka\(\)/, kafka, 'KAFKA_BROKERS'],
  [/\bstartKafka\([^)]|\b(startKafkaBehindProxy|kafkaJars|kafkaToolArgs|mavenJars)\(/, kafka],
  [/\bstartPostgres\(\)/, [programs.postgres], 'POSTGRES_URL'],
  [/\bstartPostgres\([^)]/, [programs.postgres]],
  [/\bcreateTestBed\((?![^)]*\bPGlite\b)/, [programs.postgres]],
  [/\bstartPgBouncer\(/, [programs.pgbouncer], 'PGBOUNCER_URL'],
  [/\bstartRedis\(\)/, [programs.redis], 'REDIS_URL'],
  [/\bstartRedis\([^)]|\bstart(RedisCluster|RedisSentinel|ManagedRedis)\(/, [programs.redis]],
  [/Sync\('openssl'/, [programs.openssl]],
];

/** Returns the sources of a test file, and of the test code that it imports by relative paths. */
export function testSourcesOf(testFile: string): string[] {
  const files = new Set([testFile]);
  const sources: string[] = [];
  for (const file of files) {
    const source = readFileSync(file, 'utf8');
    sources.push(source);
    for (const { specifier } of importsOf(file, source)) {
      const imported = join(dirname(file), specifier);
      if (specifier.startsWith('.') && testCode.test(repositoryPath(imported))) files.add(imported);
    }
  }
  return sources;
}

export function programsNeededBy(testFile: string, env: NodeJS.ProcessEnv): Program[] {
  const needed = testSourcesOf(testFile).flatMap((source) =>
    starts.flatMap(([call, needs, variable = '']) => (call.test(source) && !env[variable] ? needs : [])),
  );
  return [...new Set(needed)];
}
