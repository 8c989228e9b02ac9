/** Each case is a project's `.env` file. */
import { parse } from 'dotenv';
import { expect, test } from 'vitest';
import { type Aliases, databasesIn, missingAliases, redirects, type Source } from './redirects.ts';

const sourcesOf = (...files: string[]): Source[] => [{}, ...files.map((file) => parse(file.replaceAll(' ', '\n')))];
const standard = /^(DATABASE_URL|KAFKA_BROKERS|PG(HOST|PORT|USER|PASSWORD|DATABASE))$/;

function ownRedirects(sources: Source[], hasPostgres = true, aliases: Aliases = {}): Record<string, string> {
  const urls = databasesIn(sources).map((_, index) => `postgres://bed:word@127.0.0.1:6000/db${index}`);
  const all = redirects(sources, { brokers: '127.0.0.1:7000', databases: hasPostgres ? urls : null }, aliases);
  return Object.fromEntries(Object.entries(all).filter(([name]) => !standard.test(name)));
}

const nest = 'DB_HOST=localhost DB_PORT=5432 DB_USERNAME=me DB_PASSWORD=secret DB_NAME=shop DB_SYNCHRONIZE=true';
const url = 'DATABASE_URL=postgresql://me:secret@localhost:5432/shop';

test.each([
  [nest, 'DB_HOST=PGHOST DB_PORT=PGPORT DB_USERNAME=PGUSER DB_PASSWORD=PGPASSWORD DB_NAME=PGDATABASE'],
  ['DATABASE_HOST=db.invalid DATABASE_USER=me', 'DATABASE_HOST=PGHOST DATABASE_USER=PGUSER'],
  ['POSTGRES_HOST=db POSTGRES_DB=shop', 'POSTGRES_HOST=PGHOST POSTGRES_DB=PGDATABASE'],
  ['RDS_HOSTNAME=db.invalid RDS_PORT=5433', 'RDS_HOSTNAME=PGHOST RDS_PORT=PGPORT'],
  ['WAREHOUSE_HOST=db.invalid WAREHOUSE_PORT=5432', 'WAREHOUSE_HOST=PGHOST WAREHOUSE_PORT=PGPORT'],
  ['DBHOST=/var/run/postgresql', 'DBHOST=PGHOST'],
  ['database__connection__host=db', 'database__connection__host=PGHOST'],
  ['DB_PORT=5433', 'DB_PORT=PGPORT'],
  ['DB_TYPE=postgres DB_HOST=db DB_PORT=3306', 'DB_HOST=PGHOST DB_PORT=PGPORT'],
  [`${url} DB_HOST_REPLICA=replica.invalid`, 'DB_HOST_REPLICA=PGHOST'],
  [`${url} DB_HOST=localhost DB_NAME=reports`, 'DB_HOST=PGHOST DB_NAME=PGDATABASE'],
])('%s needs aliases, and those that are advised suffice', (file, advice) => {
  const missing = missingAliases(sourcesOf(file), {}, false);
  expect(missing).toEqual(sourcesOf(advice)[1]);
  expect(missingAliases(sourcesOf(file), missing, true)).toEqual({});
});

test.each([
  ['Prisma', `${url}?schema=public PORT=3000 HOST=0.0.0.0 HOSTNAME=laptop APP_NAME=shop DB_POOL_SIZE=5`],
  ['Rails', `${url} RAILS_MAX_THREADS=5 REDIS_URL=redis://localhost SMTP_ADDRESS=mail SMTP_PORT=587 APP_HOST=shop`],
  ['libpq', 'PGHOST=db PGPORT=5432 PGDATABASE=shop PGUSER=me PGADMIN_PORT=5050 PG_ADMIN_PORT=5050'],
  ['Postgres’s image', 'POSTGRES_USER=me POSTGRES_PASSWORD=secret POSTGRES_DB=ci POSTGRES_HOST_AUTH_METHOD=trust'],
  ['Laravel on MySQL', `${url} DB_CONNECTION=mysql DB_HOST=localhost DB_DATABASE=shop`],
  ['Sail and Firebase', `${url} FORWARD_DB_PORT=5433 FIREBASE_DATABASE_EMULATOR_HOST=localhost:9000`],
  ['a certificate', `${url} DATABASE_HOST_CA=./ca.pem`],
  ['MySQL by its port', 'DB_HOST=db DB_PORT=3306 DB_NAME=shop'],
  ['MySQL by its URL', 'LEGACY_URL=mysql://me@legacy.invalid/shop DB_HOST=legacy.invalid'],
  [
    'other stores',
    'MONGO_DB_HOST=m MONGO_DB_NAME=a REDIS_HOST=r REDIS_DB=1 DYNAMODB_HOST=d SQL_SERVER=s GHOST_DB=blog',
  ],
  ['what is no address', 'DB_ENDPOINT=http://localhost:8000 DB_SERVER_VERSION=15 DB_HOST= DB_SSH_HOST=jump'],
  ['Kubernetes', 'POSTGRES_SERVICE_HOST=10.0.0.1 POSTGRES_SERVICE_PORT=5432 POSTGRES_PORT=tcp://10.0.0.1:5432'],
  ['Docker’s links', `${url} POSTGRES_PORT_5432_TCP_ADDR=10.0.0.1 POSTGRES_NAME=/runner/postgres POSTGRES_USER=me`],
])('the variables of %s are neither refused nor changed', (_, file) => {
  expect(missingAliases(sourcesOf(file), {}, true)).toEqual({});
  expect(ownRedirects(sourcesOf(file))).toEqual({});
});

test.each([
  [
    'Nest beside Prisma',
    `${nest} ${url}`,
    'DB_HOST=127.0.0.1 DB_PORT=6000 DB_USERNAME=bed DB_PASSWORD=word DB_NAME=db0',
  ],
  ['Compose', `${url} POSTGRES_PORT=5432 POSTGRES_DB=shop`, 'POSTGRES_PORT=6000 POSTGRES_DB=db0'],
  [
    'Neon',
    'DATABASE_URL=postgres://me@pooler/shop DIRECT_URL=postgres://me@direct/shop POSTGRES_HOST=pooler PGHOST_UNPOOLED=direct',
    'POSTGRES_HOST=127.0.0.1 PGHOST_UNPOOLED=127.0.0.1',
  ],
  [
    'a second database',
    `${url} REPORTS_URL=postgres://localhost/reports REPORTS_DB_HOST=127.0.0.1 REPORTS_DB_NAME=reports`,
    'REPORTS_DB_NAME=db1',
  ],
])('the variables of %s spell a URL, and follow it', (_, file, values) => {
  expect(missingAliases(sourcesOf(file), {}, true)).toEqual({});
  expect(ownRedirects(sourcesOf(file))).toMatchObject(sourcesOf(values)[1]!);
});

test('a mapped host leaves the port missing, which would lead to the laptop’s own server', () => {
  const missing = missingAliases(sourcesOf('DB_HOST=db.invalid', 'DB_PORT=5432'), { DB_HOST: 'PGHOST' }, false);
  expect(missing).toEqual({ DB_PORT: 'PGPORT' });
});

test('a name alone is refused only on a server that has the developer’s databases', () => {
  const missing = [false, true].map((isShared) => missingAliases(sourcesOf('DB_NAME=shop'), {}, isShared));
  expect(missing).toEqual([{}, { DB_NAME: 'PGDATABASE' }]);
});

test('one package’s MySQL does not excuse another’s Postgres', () => {
  const sources = sourcesOf('DB_HOST=a DB_PORT=3306', 'DB_HOST=b DB_PORT=5432');
  expect(missingAliases(sources, {}, false)).toEqual({ DB_HOST: 'PGHOST', DB_PORT: 'PGPORT' });
});

test('keep leaves a whole address alone', () => {
  for (const sources of [sourcesOf(nest), sourcesOf(`${nest} ${url}`)]) {
    expect(missingAliases(sources, { DB_HOST: 'keep' }, true)).toEqual({});
    expect(ownRedirects(sources, true, { DB_HOST: 'keep' })).toEqual({});
  }
});

test('without Postgres, only an address that is known to be Postgres leads nowhere', () => {
  expect(ownRedirects(sourcesOf('DB_HOST=db DB_NAME=shop'), false)).toEqual({});
  expect(ownRedirects(sourcesOf(nest), false)).toMatchObject({
    DB_HOST: '/there-is-no-throwaway-postgres',
    DB_PORT: '0',
  });
});

test('Compose’s port follows the first database, but needs an alias on a shared server, which is not the local host', () => {
  const sources = sourcesOf(`${url} POSTGRES_PORT=5433`);
  expect(ownRedirects(sources)).toEqual({ POSTGRES_PORT: '6000' });
  expect([missingAliases(sources, {}, false), missingAliases(sources, {}, true)]).toEqual([
    {},
    { POSTGRES_PORT: 'PGPORT' },
  ]);
});
