/** Random service code that is correct on a plain pool, and what it must leave in the database in any order of its transactions. */
import { setTimeout as pause } from 'node:timers/promises';
import * as fc from 'fast-check';

export const tables = `CREATE TABLE entries (id int PRIMARY KEY, tenant text DEFAULT nullif(current_setting('app.tenant', true), ''));
  CREATE TABLE sightings (unit int, counter text, seen int);
  CREATE TABLE stock (id text PRIMARY KEY, n int); CREATE TABLE wallets (LIKE stock INCLUDING ALL); CREATE TABLE seats (LIKE stock INCLUDING ALL);
  CREATE TABLE quotas (LIKE stock INCLUDING ALL); CREATE TABLE postings (id int); CREATE TABLE stamps (LIKE entries INCLUDING ALL);
  CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO stamps VALUES (NEW.id); RETURN NULL; END';
  CREATE CONSTRAINT TRIGGER stamp AFTER INSERT ON postings DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION stamp()`;

/** Each table has its own guard: a row lock, an advisory lock of the transaction, the isolation level, or an advisory lock of a session. */
const counters = ['stock a', 'stock b', 'wallets a', 'seats a', 'quotas a'];
export const reset = `DELETE FROM entries; DELETE FROM sightings; DELETE FROM stamps; ${counters
  .map((counter) => counter.split(' '))
  .map(([table, id]) => `INSERT INTO ${table} VALUES ('${id}', 0) ON CONFLICT (id) DO UPDATE SET n = 0`)
  .join(';')}`;

const step = (kind, fields = {}) => fc.record({ kind: fc.constant(kind), ...fields }, { noNullPrototype: true });
// The pauses vary the interleaving. No assertion depends on their length.
const pauseMs = fc.constantFrom(0, 0, 2, 12);
const end = fc.constantFrom('commit', 'commit', 'commit', 'throw', 'SQL error');
const tenant = step('tenant', { tenant: fc.constantFrom('acme', 'globex'), style: fc.nat(1) });
/** An implied publish does not name its transaction. */
const publish = step('publish', { isImplied: fc.boolean() });
const simple = [
  { weight: 4, arbitrary: step('count', { counter: fc.constantFrom(...counters), pauseMs, style: fc.nat(1) }) },
  { weight: 3, arbitrary: step('insert') },
  { weight: 2, arbitrary: tenant },
  { weight: 3, arbitrary: publish },
  { weight: 1, arbitrary: step('read') },
  { weight: 1, arbitrary: step('pause', { pauseMs }) },
];
const stepsOf = (more) => fc.array(fc.oneof(...simple, ...more), { minLength: 1, maxLength: 4 });
const savepoint = { weight: 2, arbitrary: step('savepoint', { steps: stepsOf([]), end }) };
/** A transaction awaits a write on the application-wide object, with or without a transaction of its own. */
const awaited = { weight: 1, arbitrary: step('awaited', { hasTransaction: fc.boolean() }) };
const unitOf = (more) =>
  fc.oneof(
    { weight: 1, arbitrary: step('plain') },
    {
      weight: 5,
      arbitrary: step('transaction', {
        level: fc.constantFrom(null, null, null, 'repeatable read', 'serializable'),
        steps: stepsOf(more),
        end,
      }),
    },
  );
const branchesOf = (more, startMs, minLength, maxLength, units) =>
  fc.array(fc.record({ startMs, units: fc.array(unitOf(more), { minLength: 1, maxLength: units }) }), {
    minLength,
    maxLength,
  });

/** A row whose deferred trigger stamps it with the tenant, and transactions around it that mostly have no tenant of their own. */
const posting = fc.tuple(tenant, step('post'), stepsOf([])).map(([first, post, more]) => ({
  kind: 'transaction',
  level: null,
  steps: [first, post, ...more],
  end: 'commit',
}));
const deferred = fc
  .tuple(posting, fc.array(fc.oneof(step('plain'), step('event'), unitOf([])), { maxLength: 3 }))
  .map(([first, more]) => [{ startMs: 0, units: [first, ...more] }]);
const line = step('transaction', {
  level: fc.constant(null),
  steps: fc.array(fc.oneof(step('insert'), publish, step('read')), { minLength: 1, maxLength: 2 }),
  end,
});

export const programs = {
  sequential: branchesOf([savepoint], fc.constant(0), 1, 1, 4),
  nested: branchesOf([savepoint, awaited], fc.constant(0), 1, 1, 3),
  parallel: branchesOf([savepoint], fc.constant(0), 2, 4, 1),
  staggered: branchesOf([savepoint, awaited], fc.constantFrom(0, 1, 5, 10), 2, 3, 2),
  deferred,
  many: fc
    .array(line, { minLength: 12, maxLength: 16 })
    .map((lines) => lines.map((unit) => ({ startMs: 0, units: [unit] }))),
};

const flat = (steps) => steps.flatMap((each) => [each, ...flat(each.steps ?? [])]);
const counts = (unit, table) => flat(unit.steps).some(({ counter }) => counter?.startsWith(table));
const levelOf = (unit) => unit.level ?? (counts(unit, 'seats') ? 'repeatable read' : null);

const unitsOf = (program) => program.flatMap(({ units }) => units);
const has = ({ steps = [] }, matches) => flat(steps).some(matches);
const isImplied = (each) => each.isImplied === true;
const rollsBack = ({ end = 'commit' }) => end !== 'commit';

/** What a program does, as far as that decides which results a handler can give it. */
export function traitsOf(program) {
  const units = unitsOf(program);
  const all = flat(units);
  const tenants = units.filter((unit) => has(unit, ({ kind }) => kind === 'tenant'));
  return {
    /** A transaction or savepoint rolls back after its function has published without naming it. */
    rollsBackImpliedEvent: all.some((each) => rollsBack(each) && has(each, isImplied)),
    /** A transaction's function pauses, so that a bare pool may hide where its events come from, and something rolls back. */
    mayHideEvent:
      all.some(rollsBack) && units.some((unit) => has(unit, isImplied) && has(unit, ({ kind }) => kind === 'pause')),
    /** A transaction asks for a stricter isolation level, so that the handler runs again, and the first run's other branches are refused. */
    runsAgain: units.some((unit) => unit.kind === 'transaction' && levelOf(unit) !== null),
    /** A deferred trigger needs the tenant of one transaction, and a later one has a tenant too. */
    defersPastOtherTenant: all.some(({ kind }) => kind === 'post') && tenants.length > 1,
  };
}

/** Gives each unit and step an ID. */
export function numbered(program) {
  let id = 0;
  const copy = (each) => ({ ...each, id: ++id, ...(each.steps && { steps: each.steps.map(copy) }) });
  return program.map(({ startMs, units }) => ({ startMs, units: units.map(copy) }));
}

class Declined extends Error {}
const stateOf = (error) => error.code ?? error.cause?.code;
const ignoreOwnFailure = (error) => {
  if (!(error instanceof Declined) && stateOf(error) !== '22012') throw error;
};

/**
 * `orm` has `query(sql, values)`, and `transaction(level, work)`, whose `tx` has `query`, `savepoint(work)` and `publish(event)`. `pool` is a
 * joined pool. `context` has the handler's `publish`; outside a handler it is `null`, and each publish in a transaction names that.
 */
export async function runProgram(program, orm, pool, topic, context) {
  const insert = (on, id) => on.query('INSERT INTO entries (id) VALUES ($1) ON CONFLICT DO NOTHING', [id]);
  async function count(tx, unit, { counter, pauseMs, style }) {
    const [table, id] = counter.split(' ');
    if (table === 'wallets') await tx.query('SELECT pg_advisory_xact_lock(7)');
    const lock = table !== 'stock' ? '' : ['FOR UPDATE', 'FOR NO KEY UPDATE'][style];
    const [{ n }] = await tx.query(`SELECT n FROM ${table} WHERE id = $1 ${lock}`, [id]);
    if (pauseMs > 0) await pause(pauseMs);
    await tx.query(`UPDATE ${table} SET n = $1 WHERE id = $2`, [n + 1, id]);
    await tx.query('INSERT INTO sightings VALUES ($1, $2, $3)', [unit.id, counter, n]);
  }
  async function runSteps(tx, unit, { steps, end }) {
    for (const each of steps) {
      const { kind, id, tenant } = each;
      if (kind === 'count') await count(tx, unit, each);
      else if (kind === 'insert') await tx.query('INSERT INTO entries (id) VALUES ($1)', [id]);
      else if (kind === 'tenant' && each.style === 0) await tx.query(`SET LOCAL app.tenant = '${tenant}'`);
      else if (kind === 'tenant') await tx.query('SELECT set_config($1, $2, true)', ['app.tenant', tenant]);
      else if (kind === 'post') await tx.query('INSERT INTO postings VALUES ($1)', [id]);
      else if (kind === 'publish') await ((each.isImplied && context) || tx).publish({ topic, value: String(id) });
      else if (kind === 'read') await tx.query('SELECT count(*) FROM pg_am');
      else if (kind === 'pause') await pause(each.pauseMs);
      else if (kind === 'savepoint') await tx.savepoint((sp) => runSteps(sp, unit, each)).catch(ignoreOwnFailure);
      else await (each.hasTransaction ? orm.transaction(null, (own) => insert(own, id)) : insert(orm, id));
    }
    if (end === 'throw') throw new Declined();
    if (end === 'SQL error') await tx.query('SELECT 1 / 0');
  }
  async function withRetries(unit) {
    const level = levelOf(unit);
    for (let tries = 1; ; tries++) {
      try {
        return await orm.transaction(level, (tx) => runSteps(tx, unit, unit));
      } catch (error) {
        if (tries === 50 || !['40001', '40P01'].includes(stateOf(error))) return ignoreOwnFailure(error);
        await pause(tries);
      }
    }
  }
  async function runUnit(unit) {
    if (unit.kind === 'plain') return insert(orm, unit.id);
    const event = { topic, value: String(unit.id) };
    if (unit.kind === 'event')
      return context ? context.publish(event) : orm.transaction(null, (tx) => tx.publish(event));
    if (!counts(unit, 'quotas')) return withRetries(unit);
    const connection = await pool.connect();
    try {
      await connection.query('SELECT pg_advisory_lock(8)');
      await withRetries(unit).finally(() => connection.query('SELECT pg_advisory_unlock(8)'));
    } finally {
      connection.release();
    }
  }
  await Promise.all(
    program.map(async ({ startMs, units }) => {
      if (startMs > 0) await pause(startMs);
      for (const unit of units) await runUnit(unit);
    }),
  );
}

/**
 * With `isSendonce`, a write on the application-wide object is part of the transaction that awaits it. A savepoint is then a nested
 * `sendonce.transaction`, whose settings end with it.
 */
export function expectedOf(program, isSendonce) {
  const effects = [];
  function follow({ steps, end }, unit, outerTenant) {
    let tenant = outerTenant;
    const own = [];
    for (const each of steps) {
      if (each.kind === 'tenant') tenant = each.tenant;
      if (each.kind === 'count') own.push(`unit ${unit.id} counted ${each.counter}`);
      if (each.kind === 'publish') own.push(`event ${each.id}`);
      if (each.kind === 'insert' || (each.kind === 'awaited' && isSendonce)) own.push(`entry ${each.id} ${tenant}`);
      else if (each.kind === 'awaited') effects.push(`entry ${each.id} null`);
      if (each.kind !== 'savepoint') continue;
      const inner = follow(each, unit, tenant);
      own.push(...inner.own);
      if (!isSendonce) tenant = inner.tenant;
    }
    return end === 'commit' ? { own, tenant } : { own: [], tenant: outerTenant };
  }
  for (const unit of unitsOf(program)) {
    if (unit.kind === 'transaction') {
      const { own, tenant } = follow(unit, unit, null);
      effects.push(...own, ...unit.steps.flatMap(({ kind, id }) => (kind === 'post' ? `stamp ${id} ${tenant}` : [])));
    } else effects.push(unit.kind === 'plain' ? `entry ${unit.id} null` : `event ${unit.id}`);
  }
  return effects.sort();
}

/** What a run has left. `isSerial`: each counter was seen at 0, 1, 2 and so on, in one order of the units that fits all counters. */
export async function resultOf(pool, events) {
  const { rows: entries } = await pool.query('TABLE entries');
  const { rows: stamps } = await pool.query('TABLE stamps');
  const { rows: sightings } = await pool.query('SELECT * FROM sightings ORDER BY counter, seen');
  const byCounter = [...Map.groupBy(sightings, ({ counter }) => counter).values()];
  const hasNoLostUpdate = byCounter.every((list) => list.every(({ seen }, index) => seen === index));
  let orders = byCounter.map((list) => list.map(({ unit }) => unit));
  const mayBeFirst = (unit) =>
    orders.every((order) => order.slice(0, order.lastIndexOf(unit) + 1).every((each) => each === unit));
  for (let next = orders.flat().find(mayBeFirst); next !== undefined; next = orders.flat().find(mayBeFirst))
    orders = orders.map((order) => order.filter((unit) => unit !== next));
  const effects = [
    ...entries.map(({ id, tenant }) => `entry ${id} ${tenant}`),
    ...stamps.map(({ id, tenant }) => `stamp ${id} ${tenant}`),
    ...sightings.map(({ unit, counter }) => `unit ${unit} counted ${counter}`),
    ...events.map((id) => `event ${id}`),
  ];
  return { effects: effects.sort(), isSerial: hasNoLostUpdate && orders.flat().length === 0 };
}
