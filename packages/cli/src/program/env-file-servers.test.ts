import { expect, test } from 'vitest';
import type { Environment } from '../command-line/connection.ts';
import { checkServers, combined } from './env-file-servers.ts';

const all = ['brokers', 'postgres', 'redis'] as const;
const url = 'postgres://app:secret@staging/shop';

test.for<[string, Environment, Environment]>([
  ['KAFKA_BROKERS', { KAFKA_BROKERS: 'production' }, { KAFKA_BROKERS: 'staging' }],
  ['KAFKA_PROPERTIES_FILE', { KAFKA_PROPERTIES_FILE: 'absent.properties' }, { KAFKA_BROKERS: 'staging' }],
  ['DATABASE_URL', { DATABASE_URL: 'postgres://app:secret@production/shop' }, { DATABASE_URL: url }],
  ['DATABASE_URL', { DATABASE_URL: 'postgres://app:secret@staging/other' }, { DATABASE_URL: url }],
  ['DATABASE_URL', { DATABASE_URL: url }, { PGHOST: 'local', PGDATABASE: 'shop' }],
  ['PGHOST', { PGHOST: 'production' }, { PGHOST: 'staging', PGPASSWORD: 'secret' }],
  ['REDIS_URL', { REDIS_URL: 'redis://:secret@production' }, { REDIS_URL: 'redis://staging' }],
])('a shell whose %s names another server than --env-file is refused: %j', async ([name, shell, file]) => {
  const refusal = checkServers({ shell, file }, all);
  await expect(refusal).rejects.toMatchObject({ code: 'CONFIG', message: expect.stringContaining(`Unset ${name}`) });
  await expect(refusal).rejects.not.toThrow('secret');
  await checkServers({ shell, file }, []);
});

test.for<[string, Environment, Environment]>([
  ['the same brokers', { KAFKA_BROKERS: 'B:9092, a' }, { KAFKA_BROKERS: 'a:9092,b:9092' }],
  ['another role', { DATABASE_URL: 'postgresql://owner@STAGING:5432/shop?sslmode=require' }, { DATABASE_URL: url }],
  ['a host that the file’s URL replaces', { PGHOST: 'production' }, { DATABASE_URL: url }],
  ['the URL of the file’s parts', { DATABASE_URL: url }, { PGHOST: 'staging', PGDATABASE: 'shop' }],
  ['another Redis user', { REDIS_URL: 'redis://ops@staging:6379/0' }, { REDIS_URL: 'redis://staging' }],
  ['servers that the file leaves blank', { KAFKA_BROKERS: 'a', DATABASE_URL: url }, { KAFKA_BROKERS: '', PGUSER: 'a' }],
  ['the servers of dev', { SENDONCE_DEV: '{}', KAFKA_BROKERS: 'dev' }, { KAFKA_BROKERS: 'production' }],
  ['those of the test bed', { SENDONCE_TEST_BED: 'true', DATABASE_URL: 'postgres://bed/a' }, { DATABASE_URL: url }],
])('a shell with %s goes with --env-file, and wins', async ([, shell, file]) => {
  await checkServers({ shell, file }, all);
  expect(combined({ shell, file })).toMatchObject(shell);
});

test('the Kafka settings of a file win only where it alone names brokers, and its blanks never do', () => {
  const file = { KAFKA_BROKERS: 'a', KAFKA_SASL_PASSWORD: 'file', KAFKA_SSL: '', PGUSER: 'file' };
  const shell = { KAFKA_SASL_PASSWORD: 'shell', KAFKA_SSL: 'true', PGUSER: 'shell' };
  expect(combined({ shell, file })).toEqual({ ...shell, KAFKA_BROKERS: 'a', KAFKA_SASL_PASSWORD: 'file' });
  expect(combined({ shell: { ...shell, KAFKA_BROKERS: 'a' }, file })).toMatchObject(shell);
  expect(combined({ shell, file: { KAFKA_SASL_PASSWORD: 'file' } })).toEqual(shell);
});
