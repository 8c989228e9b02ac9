/**
 * Random handlers change settings on `client` and on a joined library. Afterwards the client's pool must have the values that it had before,
 * apart from the cases in `allowedValues`, which the manual states. The handlers run through five libraries, on four kinds of pool.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { billing, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { createPut, libraries, overConnection } from './lent-settings.testkit.ts';
import { poolBehindPgBouncer } from './pgbouncer.testkit.ts';

const newDatabase = inUtc(useDatabases());
const firstSeed = Number(process.env.PROPERTY_SEED ?? 1);
const numRuns = Number(process.env.PROPERTY_RUNS ?? 25);
const names = ['search_path', 'app.tenant', 'statement_timeout', 'cursor_tuple_fraction'];
const values = { pool: 1, earlier: 2, client: 3, library: 4 };
const valueFor = (name, who) =>
  ({ statement_timeout: `7${values[who]}s`, cursor_tuple_fraction: `0.2${values[who]}` })[name] ?? who;
const setAll = (who) => names.map((name) => `SET ${name} = '${valueFor(name, who)}'`);

const forms = {
  set: (name, value, isLocal) => [`SET ${isLocal ? 'LOCAL ' : ''}${name} = '${value}'`],
  reset: (name, _, isLocal) => [isLocal ? `SET LOCAL ${name} TO DEFAULT` : `RESET ${name}`],
  config: (...parameters) => ['SELECT set_config($1, $2, $3)', parameters],
  function: (...parameters) => ['SELECT public.put($1, $2, $3)', parameters],
  flag: (name, value, isLocal) => [`SELECT set_config('${name}', '${value}', 1 = ${Number(isLocal)})`],
  computed: (name, value, isLocal) => [`SELECT set_config('' || '${name}', '${value}', ${isLocal})`],
};
const sometimes = fc.constantFrom(true, false, false, false);
const handlers = fc.subarray(names, { minLength: 1, maxLength: 2 }).chain((used) => {
  const form = fc.constantFrom(...Object.keys(forms), 'set', 'set', 'reset', 'reset', 'function', 'function');
  const setting = fc.record({ name: fc.constantFrom(...used), form, isLocal: fc.constantFrom(true, false, false) });
  const step = fc.record({
    who: fc.constantFrom('library', 'library', 'client'),
    inner: fc.constantFrom(null, null, 'commits', 'rolls back'),
    settings: fc.array(setting, { minLength: 1, maxLength: 3 }),
    calls: sometimes,
  });
  const steps = fc.array(step, { minLength: 1, maxLength: 3 });
  return fc.record({ steps, isEvent: sometimes, throws: fc.nat(9).map((n) => n === 9), hasEarlier: sometimes });
});

const thrown = new Error('thrown on purpose');
const sharedSetting = 'as another connection or transaction has set it';
function expectThrown(error) {
  if (error !== thrown) throw error;
}

async function play({ steps, throws }, on, call?) {
  for (const [at, { who, inner, settings, calls }] of steps.entries()) {
    const work = async (send) => {
      for (const { name, form, isLocal } of settings) await send(...forms[form](name, valueFor(name, who), isLocal));
      if (inner === 'rolls back') throw thrown;
    };
    await (inner === null ? work(on[who].send) : on[who].transaction(work).catch(expectThrown));
    if (calls) await call?.(`call ${at}`, () => 1);
  }
  if (throws) throw thrown;
}

async function stateOf(connection) {
  const columns = names.map((name) => `COALESCE(current_setting('${name}', true), '') AS "${name}"`);
  return (await connection.query(`SELECT pg_backend_pid() AS pid, ${columns}`)).rows[0];
}

const lastingOf = ({ steps }) =>
  steps
    .flatMap(({ who, settings }) => settings.map((setting) => ({ ...setting, who })))
    .filter(({ isLocal, form }) => !isLocal || form === 'flag');
/** The names that the SQL shows as set for the session, with `null` for a computed one. */
const shownBy = (handler) =>
  lastingOf(handler).flatMap(({ name, form }) => (form === 'function' ? [] : [form === 'computed' ? null : name]));

function allowedValues(handler, name, { fresh, before, isClosed, hasFailed }) {
  if (hasFailed) return [before[name]];
  const shown = shownBy(handler);
  if (isClosed || shown.includes(null)) return [fresh[name]];
  // A value that only a function has set is not seen.
  const hidden = shown.includes(name) ? [] : lastingOf(handler).filter((each) => each.name === name);
  return [before[name], ...hidden.map(({ who }) => valueFor(name, who))];
}

/** Each function opens the client's pool. All but the first give its connections values of their own. */
const pools = {
  'a plain pool': ({ connect }) => connect({ max: 1 }),
  'a pool with a slow listener': ({ connect }) =>
    connect({ max: 1 }).on('connect', (client) => {
      client.settingUp = setAll('pool').reduce((last, sql) => last.then(() => client.query(sql)), client.query(';'));
    }),
  'PgBouncer with a connect_query': (database) => poolBehindPgBouncer(database, setAll('pool').join('; ')),
  'a serializable database with defaults': async ({ name, pool, connect }) => {
    for (const sql of [...setAll('pool'), 'SET default_transaction_isolation = serializable'])
      await pool.query(`ALTER DATABASE ${name} ${sql}`);
    return connect({ max: 1 });
  },
};

describe.each(Object.keys(pools).map((kind, at) => [kind, at]))('on %s', (kind, row) => {
  it.each(Object.keys(libraries).map((name, at) => [name, at]))(
    'handlers with %s leave the pool’s settings as they were',
    async (libraryName, column) => {
      const database = await newDatabase();
      // No path here names a schema that exists, so all have the same effect, and the library is not refused.
      await database.pool.query(`${createPut}; ALTER DATABASE ${database.name} SET search_path = nowhere`);
      const postgres = await pools[kind](database);
      const library = await libraries[libraryName](database);
      const { sendonce, kafka } = await start({ postgres, relay: false });
      const { sendonce: sender } = await start({ kafka });
      let current = null;
      const handle = ({ client, call }) => play(current, { client: overConnection(client), library }, call);
      await sendonce.consume({
        ...billing,
        attempts: 1,
        deadLetterTopic: 'billing.dlq',
        handle: (_, context) => handle(context),
      });
      async function onPool(sql = ';') {
        const client = await postgres.connect();
        await client.settingUp;
        await client.query(sql);
        return stateOf(client).finally(() => client.release());
      }
      const fresh = await onPool();
      const renew = ['RESET ALL', ...(row === 0 ? [] : setAll('pool'))].join('; ');
      const met = new Set();
      const errors = [];
      const refusals = () => [
        ...errors.filter((error) => error !== thrown).map(String),
        ...kafka.records('billing.dlq').map(({ headers }) => String(headers['parked-error'])),
      ];

      for (const handler of await fc.sample(fc.noBias(handlers), {
        seed: firstSeed * 100 + row * 10 + column,
        numRuns,
      })) {
        current = handler;
        const prepare = handler.hasEarlier ? setAll('earlier').join('; ') : renew;
        const before = await onPool(prepare);

        const refusedBefore = refusals().length;
        if (handler.isEvent && !handler.throws) await sender.publish(order('a')).then(() => sendonce.idle());
        else await sendonce.transaction(({ client }) => handle({ client })).catch((error) => errors.push(error));
        const hasFailed = handler.throws || refusals().length > refusedBefore;

        const after = await onPool();
        const isClosed = after.pid !== before.pid;
        const described = JSON.stringify(handler);
        for (const name of names)
          expect(
            allowedValues(handler, name, { fresh, before, isClosed, hasFailed }),
            `${name} after ${described}`,
          ).toContain(after[name]);
        const shown = shownBy(handler);
        const mayClose = shown.some((name) => name === null || !met.has(name));
        expect(isClosed && !mayClose, `closed after ${described}`).toBe(false);
        if (!hasFailed) for (const name of shown) met.add(name);
      }
      expect(refusals().filter((message) => !message.includes(sharedSetting))).toEqual([]);
      expect(refusals().length, 'few handlers share a setting').toBeLessThan(numRuns / 5);
    },
  );
});
