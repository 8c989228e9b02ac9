import { devNull } from 'node:os';
import { Client } from 'pg';
import { expect, test } from 'vitest';
import { type Aliases, databasesIn, readAliases, redirects, type Source } from './redirects.ts';

const urlOf = (index: number): string => `postgres://bed:p%40ss@127.0.0.1:6000/db${index}`;

function redirected(sources: Source[], aliases?: Aliases): Record<string, string> {
  const databases = databasesIn(sources).map((_, index) => urlOf(index));
  return redirects(sources, { brokers: '127.0.0.1:7000', databases }, aliases);
}

test('without any variable, the standard ones are set', () => {
  expect(redirected([{ HOME: '/root', REDIS_URL: 'redis://localhost' }])).toEqual({
    DATABASE_URL: urlOf(0),
    KAFKA_BROKERS: '127.0.0.1:7000',
    PGHOST: '127.0.0.1',
    PGPORT: '6000',
    PGUSER: 'bed',
    PGPASSWORD: 'p@ss',
    PGDATABASE: 'db0',
  });
});

test('URLs share a database if they name the same one, and keep only the parameters that choose a schema', () => {
  const file = {
    SHADOW_DATABASE_URL: 'postgresql://me@localhost/shadow',
    DATABASE_URL: 'postgresql://me:a/b@pooler:6543/shop?pgbouncer=true&schema=sales&sslmode=require',
    DIRECT_URL: 'postgres://me@one:5432,two:5432/shop?options=endpoint%3Dep-1',
    REPORTS_URL: 'postgres:///reports?host=/var/run&options=-c%20search_path%3Dx',
  };
  expect(redirected([{}, file])).toMatchObject({
    DATABASE_URL: `${urlOf(0)}?schema=sales`,
    DIRECT_URL: urlOf(0),
    SHADOW_DATABASE_URL: urlOf(1),
    REPORTS_URL: `${urlOf(2)}?options=-c%20search_path%3Dx`,
  });
});

test('variables that agree in a file stay together when the shell sets only one of them', () => {
  const file = { DIRECT_URL: 'postgres://localhost/dev', DATABASE_URL: 'postgres://localhost/dev' };
  const sources = [{ DATABASE_URL: 'postgres://localhost/ci' }, file];
  expect(databasesIn(sources)).toEqual(['ci']);
  expect(redirected(sources)).toMatchObject({ DATABASE_URL: urlOf(0), DIRECT_URL: urlOf(0) });
});

test('without DATABASE_URL, the first URL gets the main database', () => {
  expect(redirected([{ POSTGRES_URL: 'postgres://localhost/dev' }])).toMatchObject({
    POSTGRES_URL: urlOf(0),
    DATABASE_URL: urlOf(0),
  });
});

test('a variable that the shell points at another kind of database stays', () => {
  const sources = [{ STORE: 'mysql://localhost/a' }, { STORE: 'postgres://localhost/a' }];
  expect(redirected(sources)).not.toHaveProperty('STORE');
});

test('TLS and login settings are turned off, but only those that are set', () => {
  const variables = redirected([
    { KAFKA_SSL: 'true', KAFKA_CLIENT_ID: 'a' },
    { KAFKA_SASL_PASSWORD: 'x', PGSSLMODE: 'require' },
  ]);
  expect(variables).toMatchObject({ KAFKA_SSL: '', KAFKA_SASL_PASSWORD: '', PGSSLMODE: 'disable' });
  expect(Object.keys(variables).filter((name) => name.startsWith('KAFKA_'))).toHaveLength(3);
});

test('without Postgres, its URLs and the PG… variables lead nowhere, and none is blank', () => {
  const sources = [{ PGHOST: 'localhost' }, { DIRECT_URL: 'postgres://localhost/dev' }];
  const variables = redirects(sources, { brokers: 'b:1', databases: null }, { DB_URL: 'DATABASE_URL' });
  const host = '/there-is-no-throwaway-postgres';
  expect(variables).toMatchObject({ PGHOST: host, PGPORT: '5432' });
  for (const connectionString of [variables.DIRECT_URL, variables.DB_URL])
    expect(new Client({ connectionString })).toMatchObject({ host, port: 0 });
  expect(variables).not.toHaveProperty('DATABASE_URL');
});

test('a file’s variable that names a server is never blank, which dotenv-expand would fill in', () => {
  const file = { PGHOSTADDR: '10.0.0.1', PGSERVICE: 'production', KAFKA_PROPERTIES_FILE: 'production.properties' };
  const PGSERVICE = expect.stringContaining('remove');
  expect(redirected([{}, file])).toMatchObject({ PGHOSTADDR: '127.0.0.1', PGSERVICE, KAFKA_PROPERTIES_FILE: devNull });
  expect(redirects([{}, file], { brokers: 'b:1', databases: ['postgres://?user=me'] })).toMatchObject({
    PGHOST: 'localhost',
    PGDATABASE: 'me',
    PGHOSTADDR: expect.stringContaining('remove'),
  });
});

test('connection strings of other languages lead nowhere, unless they are kept', () => {
  const file = {
    FLYWAY_URL: 'jdbc:postgresql://db/shop',
    ALEMBIC_URL: 'postgresql+psycopg://db/shop',
    DSN: 'host=db dbname=shop',
  };
  const variables = redirected([{}, { ...file, KEPT: file.DSN, LEGACY: 'jdbc:mysql://db/shop' }], { KEPT: 'keep' });
  expect(Object.keys(variables).filter((name) => variables[name]!.endsWith('/nowhere'))).toEqual(Object.keys(file));
});

test('an alias gets the value of a standard variable, and any other value is refused without being quoted', () => {
  const aliases = { DB_HOST: 'PGHOST', BROKERS: 'KAFKA_BROKERS' } as const;
  expect(redirected([{ DB_HOST: 'dev' }], aliases)).toMatchObject({ DB_HOST: '127.0.0.1', BROKERS: '127.0.0.1:7000' });
  expect(() => readAliases({ DB_PASSWORD: 'secret' }, 'aliases')).toThrow(/^aliases must map(?!.*secret)/);
});
