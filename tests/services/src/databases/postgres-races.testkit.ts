/**
 * Pauses a Postgres backend within a statement, so that a test can run other sessions at exactly that point.
 *
 * A busy server can pause a backend anywhere. PGlite has one session, and a crash matrix stops only Node, so neither shows what follows.
 * Here, a table gets every kind of trigger: before and after each statement and each row, and first and last at the commit. Each firing is
 * a step. A test repeats its scenario once for each step of one piece of work, and runs rivals while that work is paused there.
 *
 * The triggers wait at a turnstile of two advisory locks. The test holds the outer lock. To let a backend take one step, it closes the inner
 * lock, opens and closes the outer one, and opens the inner one again. A trigger writes nothing and uses no sequence, because that would
 * give its transaction an ID, and so hide races.
 */
import type { Socket } from 'node:net';
import pg from 'pg';
import { expect, onTestFinished } from 'vitest';
import { until } from '../until.testkit.ts';

const [outer, inner] = [7_001, 7_002];
const setting = 'sendonce_test.pauses';
const often = { intervalMs: 2 };

/** The step at which a race runs its rivals if the work has ended without reaching another one. */
const afterTheEnd = 'after the end';

/** The configuration of a pool whose sessions stop at the triggers. All other sessions pass them. */
export const pausable: pg.PoolConfig = { options: `-c ${setting}=on` };

/** Starts a rival, and resolves once it has ended or waits for a lock. The race waits for its end, and fails if it rejects. */
export type StartRival = (rival: () => Promise<unknown>) => Promise<void>;

/** Runs `work` up to this round's step, then `meanwhile`, and then the rest of `work`. Only `work` may use a {@link pausable} pool. */
export type Race = <T>(work: () => Promise<T>, meanwhile: (start: StartRival) => Promise<unknown>) => Promise<T>;

export interface Round<T> {
  /** The step's number and trigger, such as `3: BEFORE INSERT ROW ON orders`. */
  readonly step: string;
  readonly result: T;
}

export interface Races {
  /** Adds the triggers to tables. */
  watch(...tables: readonly string[]): Promise<void>;
  /**
   * Runs `scenario`, which must call `race` once, for each step of the raced work and once for its end. After a result that `isEnough`, only
   * the round for the end follows.
   */
  atEachStep<T>(
    scenario: (race: Race, round: number) => Promise<T>,
    isEnough?: (result: T) => boolean,
  ): Promise<Round<T>[]>;
}

/** The step's name is shown as the session's `application_name`, which other sessions see at once. A pause is no wait that may time out. */
const pauseFunction = `CREATE OR REPLACE FUNCTION public.pause() RETURNS trigger LANGUAGE plpgsql
SET lock_timeout = 0 SET application_name = '' AS $$ BEGIN
  IF current_setting('${setting}', true) = 'on' THEN
    PERFORM set_config('application_name', concat_ws(' ', coalesce(TG_ARGV[0], TG_WHEN), TG_OP, TG_LEVEL, 'ON', TG_TABLE_NAME), true);
    PERFORM pg_advisory_lock_shared(${outer}); PERFORM pg_advisory_unlock_shared(${outer});
    PERFORM pg_advisory_lock_shared(${inner}); PERFORM pg_advisory_unlock_shared(${inner});
  END IF;
  RETURN CASE TG_OP WHEN 'DELETE' THEN OLD ELSE NEW END;
END $$`;

/** Triggers of one kind fire in the order of their names, so `a_` and `z_` put ours on both sides of a table's own. */
function triggersOn(table: string): string[] {
  const changes = 'INSERT OR UPDATE OR DELETE';
  const call = (label = ''): string => `EXECUTE FUNCTION public.pause(${label && `'${label}'`})`;
  const deferred = (name: string, label: string): string =>
    `CREATE CONSTRAINT TRIGGER ${name} AFTER ${changes} ON ${table} INITIALLY DEFERRED FOR EACH ROW ${call(label)}`;
  return [
    ...['BEFORE', 'AFTER'].flatMap((when) => [
      `CREATE TRIGGER a_${when}_row ${when} ${changes} ON ${table} FOR EACH ROW ${call()}`,
      `CREATE TRIGGER a_${when}_statement ${when} ${changes} OR TRUNCATE ON ${table} ${call()}`,
    ]),
    deferred('a_commit', 'EARLY IN COMMIT'),
    deferred('z_commit', 'LATE IN COMMIT'),
  ];
}

/** Work that is running. Its rejection counts as handled, since the race awaits `result` only later. */
class Running<T> {
  readonly result: Promise<T>;
  hasEnded = false;

  constructor(work: () => Promise<T>) {
    this.result = work().finally(() => {
      this.hasEnded = true;
    });
    this.result.catch(() => {});
  }
}

/** Prepares races on a server that the test file has to itself, and whose tests run one at a time. They end with the test. */
export async function startRaces(url: string): Promise<Races> {
  const control = new pg.Client({ connectionString: url });
  await control.connect();
  onTestFinished(() => control.end());
  await control.query(pauseFunction);

  /** Resolves to the name of the step at which the work has paused, or to `null` if it has ended. */
  async function nextPause(work: Running<unknown>): Promise<string | null> {
    const { step } = (await until(async () => {
      if (work.hasEnded) return { step: null };
      const { rows } = await control.query<{ pid: number }>(
        `SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND objid = ${outer} AND NOT granted`,
      );
      if (rows.length === 0) return false;
      // The name is read in a later statement, because one that began before the pause could see the previous name.
      const named = await control.query(
        `SELECT application_name AS step FROM pg_stat_activity WHERE pid = ${rows[0]!.pid}`,
      );
      return named.rows[0];
    }, often)) as { step: string | null };
    return step;
  }

  async function takeStep(): Promise<void> {
    await control.query(`SELECT pg_advisory_lock(${inner}); SELECT pg_advisory_unlock(${outer});
      SELECT pg_advisory_lock(${outer}); SELECT pg_advisory_unlock(${inner})`);
  }

  async function startRival(rivals: Running<unknown>[], rival: () => Promise<unknown>): Promise<void> {
    rivals.push(new Running(rival));
    await until(async () => {
      const { rowCount } = await control.query(
        `SELECT FROM pg_locks WHERE NOT granted AND (locktype, objid) IS DISTINCT FROM ('advisory', ${outer}::oid)`,
      );
      return rowCount! >= rivals.filter(({ hasEnded }) => !hasEnded).length;
    }, often);
  }

  async function raceAt<T>(
    index: number,
    work: () => Promise<T>,
    meanwhile: (start: StartRival) => Promise<unknown>,
  ): Promise<[step: string, result: T]> {
    await control.query(`SELECT pg_advisory_lock(${outer})`);
    const running = new Running(work);
    const rivals: Running<unknown>[] = [];
    let step: string | null;
    try {
      step = await nextPause(running);
      for (let taken = 0; taken < index && step !== null; taken++) {
        await takeStep();
        step = await nextPause(running);
      }
      await meanwhile((rival) => startRival(rivals, rival));
    } finally {
      await control.query(`SELECT pg_advisory_unlock(${outer})`);
    }
    await Promise.all([running, ...rivals].map(({ result }) => result));
    return [step === null ? afterTheEnd : `${index + 1}: ${step}`, await running.result];
  }

  return {
    watch: async (...tables) => void (await control.query(tables.flatMap(triggersOn).join(';\n'))),
    async atEachStep(scenario, isEnough) {
      const rounds = [];
      for (let index = 0, step: string | null = null; step !== afterTheEnd; index++) {
        step = null;
        const race: Race = async (work, meanwhile) => {
          const [reached, result] = await raceAt(index, work, meanwhile);
          step = reached;
          return result;
        };
        const result = await scenario(race, rounds.length);
        if (step === null) throw new Error('The scenario must call race.');
        rounds.push({ step, result });
        if (isEnough?.(result)) index = Number.POSITIVE_INFINITY;
      }
      if (rounds.length === 1) throw new Error('The work never paused. Watch its tables, and give it a pausable pool.');
      return rounds;
    },
  };
}

/** Checks the rounds that a planted race has spoilt. There must be some, but not the one without a pause, which a plain bug would spoil. */
export function expectFoundByPausing(spoilt: readonly Round<unknown>[]): void {
  expect(spoilt).not.toEqual([]);
  expect(spoilt.map(({ step }) => step)).not.toContain(afterTheEnd);
}

/**
 * Plants a bug: from now on, the pool's new connections send their SQL with `from` replaced by `to`. It changes the Query and Parse messages
 * on the socket, because sendonce encodes some requests itself.
 */
export function rewriteSql(pool: pg.Pool, from: string | RegExp, to: string): void {
  pool.on('connect', (client) => {
    const { stream } = (client as unknown as { connection: { stream: Socket } }).connection;
    const write = stream.write.bind(stream);
    stream.write = (given: Buffer, ...rest: never[]) => {
      const messages: Buffer[] = [];
      for (let bytes = given; bytes.length > 0;) {
        const end = 1 + bytes.readInt32BE(1);
        const body = bytes.toString('latin1', 5, end);
        const type = bytes.toString('latin1', 0, 1);
        const message = Buffer.from(`${type}size${'QP'.includes(type) ? body.replace(from, to) : body}`, 'latin1');
        message.writeInt32BE(message.length - 1, 1);
        messages.push(message);
        bytes = bytes.subarray(end);
      }
      return write(Buffer.concat(messages), ...rest);
    };
  });
}
