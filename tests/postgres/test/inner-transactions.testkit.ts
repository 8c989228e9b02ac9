import { createDeduplicator, type Outcome, type TransactionStore } from '@sendonce/consumer-dedup';
import { describe, expect, it } from 'vitest';
import { messageOf, uniqueName } from '../../../packages/consumer-dedup/src/testing/messages.ts';

export interface Client {
  query(sql: string, parameters?: unknown[]): Promise<{ rows: unknown[] }>;
  /** PGlite's way to send several statements. */
  exec?(sql: string): Promise<unknown>;
}

export interface Ledger<C extends Client = Client> {
  readonly store: TransactionStore<C>;
  /** A connection outside the deduplication transaction. */
  readonly database: Client;
}

export const createLegs = 'CREATE TABLE IF NOT EXISTS legs (run text NOT NULL, leg text NOT NULL)';

export interface Tools<C> {
  readonly client: C;
  readonly run: string;
  /** Sends SQL in which `+debit` stands for the statement that books a leg of that name. */
  send(sql: string): Promise<unknown>;
}

export interface Booked {
  /** `processed`, or the reason and the error's code. */
  readonly outcome: string;
  readonly legs: readonly string[];
  readonly keyStored: boolean;
  readonly offsetStored: boolean;
}

export function summaryOf(outcome: Outcome<unknown>): string {
  if (outcome.status !== 'failed') return outcome.status;
  const { code, message } = outcome.error as { code?: string; message: string };
  return `${outcome.reason}: ${code ?? message}`;
}

export const committed = (...legs: string[]): Booked => ({
  outcome: 'processed',
  legs,
  keyStored: true,
  offsetStored: true,
});
export const nothing = (outcome: string): Booked => ({ outcome, legs: [], keyStored: false, offsetStored: false });

function toolsOf<C extends Client>(client: C, run: string): Tools<C> {
  const send = (text: string): Promise<unknown> => {
    const sql = text.replace(/\+(\w+)/g, `INSERT INTO legs VALUES ('${run}', '$1')`);
    return client.exec?.(sql) ?? client.query(sql);
  };
  return { client, run, send };
}

async function legsOf(database: Client, run: string): Promise<string[]> {
  const { rows } = await database.query('SELECT leg FROM legs WHERE run = $1 ORDER BY leg', [run]);
  return (rows as { leg: string }[]).map(({ leg }) => leg);
}

/** Processes one message, and reports what is in the database afterwards. */
export async function book<C extends Client>(
  { store, database }: Ledger<C>,
  handler: (tools: Tools<C>) => unknown,
): Promise<Booked> {
  const run = uniqueName('run');
  const dedup = createDeduplicator({ store, namespace: run, commitOffsets: true, logger: { warn: () => {} } });
  const message = messageOf('payment', { offset: 0n });
  const outcome = await dedup.process(message, async (_, { client }) => void (await handler(toolsOf(client, run))));
  const legs = await legsOf(database, run);
  const offsetStored = (await dedup.offsets(['payments'])).length > 0;
  const again = await dedup.process(message, () => undefined);
  await dedup.close();
  return { outcome: summaryOf(outcome), legs, keyStored: again.status === 'duplicate', offsetStored };
}

/** Sends each step in turn. One that starts with `?` may fail. */
function steps(...script: readonly string[]): (tools: Tools<Client>) => Promise<void> {
  return async ({ send }) => {
    for (const step of script) {
      if (step === 'throw') throw new Error('declined');
      await (step.startsWith('?') ? send(step.slice(1)).catch(() => undefined) : send(step));
    }
  };
}

const misused = nothing('handler: TRANSACTION_MISUSED');
const ended = nothing('handler: TRANSACTION_ENDED');

const spellings = [
  ['BEGIN', 'COMMIT', 'ROLLBACK'],
  ['start transaction', 'end', 'abort'],
  ['/* a /* nested */ ; */ Begin Work;', '-- done\n\tCOMMIT TRANSACTION AND NO CHAIN ;;', 'ROLLBACK/**/WORK -- undo'],
  ['START TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE NOT DEFERRABLE', 'END WORK', 'ABORT TRANSACTION'],
  ['BEGIN; SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED', 'SELECT 1; COMMIT', "SELECT ';'; ROLLBACK; SELECT 2"],
  ['BEGIN ISOLATION LEVEL SERIALIZABLE', 'COMMIT AND CHAIN; COMMIT', 'ROLLBACK AND CHAIN; +chained; ROLLBACK'],
] as const;

const scripts: Readonly<Record<string, readonly [readonly string[], Booked]>> = {
  'when a handler sends COMMIT without BEGIN and then throws, none of its writes are committed': [
    ['+debit', 'COMMIT', 'throw'],
    nothing('handler: declined'),
  ],
  'when a handler sends COMMIT without BEGIN and then returns, all its writes are committed': [
    ['+debit', 'COMMIT AND CHAIN', '+credit', 'COMMIT'],
    committed('credit', 'debit'),
  ],
  'COMMIT followed by a BEGIN that is never ended fails the event': [['+debit', 'COMMIT', 'BEGIN', '+credit'], misused],
  'a handler’s ROLLBACK without BEGIN fails the event': [['+debit', 'ROLLBACK'], ended],
  'nothing is written after a ROLLBACK without BEGIN': [['+debit', '?ROLLBACK; +credit; BEGIN', '?+fee'], ended],
  'a ROLLBACK without BEGIN does not hide the handler’s error': [
    ['+debit', 'ROLLBACK', 'throw'],
    nothing('handler: declined'),
  ],
  'a handler’s ROLLBACK right after its COMMIT is ignored, and its writes are committed': [
    ['BEGIN', '+debit', 'COMMIT', 'ROLLBACK'],
    committed('debit'),
  ],
  'when a handler rolls back an inner transaction after an SQL error, its other writes are committed': [
    ['+debit', 'BEGIN', '?SELECT 1/0', 'ROLLBACK', '+credit'],
    committed('credit', 'debit'),
  ],
  'when a handler commits an inner transaction after an SQL error, the event fails': [
    ['BEGIN', '+debit', '?SELECT 1/0', 'COMMIT'],
    nothing('handler: 25P02'),
  ],
  'when a handler catches an SQL error and returns without rolling back, the event fails': [
    ['+debit', '?SELECT 1/0'],
    ended,
  ],
  'a multi-statement query stops at its first error': [
    ['?BEGIN; +debit; SELECT 1/0; COMMIT; +fee', 'ROLLBACK', '+credit'],
    committed('credit'),
  ],
  'when a handler nests two inner transactions and commits both, the writes of both are committed': [
    ['BEGIN', '+debit', 'BEGIN', '+credit', 'COMMIT', 'COMMIT'],
    committed('credit', 'debit'),
  ],
  'a ROLLBACK that could belong to either of two open transactions fails the event': [
    ['BEGIN', 'BEGIN', '+debit', 'ROLLBACK', '?COMMIT'],
    misused,
  ],
  'a handler’s rollback to its own savepoint undoes only the writes after that savepoint': [
    ['BEGIN; +debit; SAVEPOINT a; +fee; ROLLBACK TO a; RELEASE a; COMMIT'],
    committed('debit'),
  ],
  'READ ONLY is enforced until the inner transaction ends': [
    ['BEGIN READ ONLY', '?+fee', 'ROLLBACK', 'BEGIN', 'SET TRANSACTION READ ONLY', 'COMMIT', '+debit'],
    committed('debit'),
  ],
  'a handler’s PREPARE TRANSACTION fails the event with TRANSACTION_MISUSED': [
    ['+debit', "?PREPARE TRANSACTION 'a'"],
    misused,
  ],
  'a handler’s CLOSE ALL fails the event with TRANSACTION_MISUSED': [['+debit', '?CLOSE ALL'], misused],
  'a COMMIT inside a handler’s DO block fails the event, and nothing is committed': [
    ['+debit', 'DO $$ BEGIN COMMIT; END $$'],
    nothing('handler: 2D000'),
  ],
  'SET CONSTRAINTS ALL IMMEDIATE is allowed': [['+debit', 'SET CONSTRAINTS ALL IMMEDIATE'], committed('debit')],
  'the word ROLLBACK in a string literal, a quoted identifier or a comment rolls nothing back': [
    [
      String.raw`SELECT '; ROLLBACK', $a$; ROLLBACK; $$ $a$, E'\'; ROLLBACK; ', 1 AS "; ROLLBACK" -- ; ROLLBACK`,
      '+debit',
    ],
    committed('debit'),
  ],
};

/** Defines the tests that every driver must pass. */
export function testInnerTransactions(name: string, ledger: () => Ledger): void {
  describe(`D3: inner transactions on ${name}`, () => {
    it.each(spellings)(
      '%j, %j and %j act on a savepoint instead of the handler’s transaction',
      async (begin, commit, rollback) => {
        expect(await book(ledger(), steps(begin, '+debit', commit, 'throw'))).toEqual(nothing('handler: declined'));
        expect(await book(ledger(), steps(begin, '+debit', commit, begin, '+fee', rollback, '+credit'))).toEqual(
          committed('credit', 'debit'),
        );
        expect(await book(ledger(), steps(begin, '+debit'))).toEqual(misused);
      },
    );

    it.each(Object.entries(scripts))('%s', async (_, [script, expected]) => {
      expect(await book(ledger(), steps(...script))).toEqual(expected);
    });

    it('backslashes in string literals are parsed according to standard_conforming_strings', async () => {
      const { rows } = await ledger().database.query("SELECT current_setting('server_version_num')::int AS version");
      const script = steps(
        'SET LOCAL standard_conforming_strings = off',
        String.raw`SELECT 'a\'; ROLLBACK; '`,
        String.raw`BEGIN; +fee; SELECT 'a\''; ROLLBACK; +debit`,
      );
      // Postgres 19 refuses to turn that setting off.
      const isRefused = (rows[0] as { version: number }).version >= 190_000;
      expect(await book(ledger(), script)).toEqual(isRefused ? nothing('handler: 0A000') : committed('debit'));
    });

    it('asking for a stricter isolation level reruns the handler at that level, for that event only', async () => {
      const levels: unknown[] = [];
      const note = async (client: Client) => levels.push(...(await client.query('SHOW transaction_isolation')).rows);
      const booked = await book(ledger(), async ({ client, send }) => {
        await note(client);
        await send('+debit; BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; +credit; COMMIT').catch(() => {});
      });
      await book(ledger(), ({ client }) => note(client));
      expect(booked).toEqual(committed('credit', 'debit'));
      expect(levels).toEqual(
        ['read committed', 'repeatable read', 'read committed'].map((level) => ({ transaction_isolation: level })),
      );
    });

    it('concurrent inner transactions commit together, and a rollback that would undo another’s writes fails the event', async () => {
      const both = (first: string[], second: string[]) =>
        book(ledger(), (tools) => Promise.allSettled([steps(...first)(tools), steps(...second)(tools)]));
      const debit = ['BEGIN', '+debit', 'COMMIT'];
      expect(await both(debit, ['BEGIN', '+credit', 'COMMIT'])).toEqual(committed('credit', 'debit'));
      expect(await both(debit, ['BEGIN', '+fee', 'ROLLBACK'])).toEqual(misused);
      expect(await both(['BEGIN', '+fee', 'ROLLBACK'], ['+debit'])).toEqual(misused);
    });

    it('a single unawaited query commits with the idempotency key, and an unawaited sequence of queries never commits in part', async () => {
      const forget = (...script: string[]) => book(ledger(), (tools) => void steps(...script)(tools).catch(() => {}));
      expect(await forget('+debit')).toEqual(committed('debit'));
      // PGlite answers within the microtasks for which a handler's end waits.
      expect(await forget('+debit', '+credit')).toBeOneOf([
        nothing('handler: TRANSACTION_CLOSED'),
        committed('credit', 'debit'),
      ]);
      expect(await forget('SELECT 1/0')).toEqual(ended);
    });

    it.each([
      ['commits an inner transaction and then throws', ['BEGIN', '+b', 'COMMIT', 'throw'], 'handler: declined'],
      ['leaves an inner transaction open', ['BEGIN', '+b'], 'handler: TRANSACTION_MISUSED'],
      ['sends ROLLBACK without BEGIN', ['+b', 'ROLLBACK'], 'handler: TRANSACTION_ENDED'],
      ['swallows an SQL error', ['+b', '?SELECT 1/0'], 'handler: TRANSACTION_ENDED'],
    ])(
      "when the handler %s for one event of a batch, only that event fails with isolate: 'message', and all fail with isolate: 'batch'",
      async (_, script, failure) => {
        const { store, database } = ledger();
        for (const isolate of ['message', 'batch'] as const) {
          const run = uniqueName('batch');
          const dedup = createDeduplicator({ store, namespace: run });
          const messages = ['a', 'b', 'c'].map((key) => messageOf(key));
          const outcomes = await dedup.processBatch(
            messages,
            async (fresh, { client }) => {
              const scriptOf = (key: unknown) => (key === 'b' ? script : ['BEGIN', `+${key}`, 'COMMIT']);
              // The faulty message comes last, so that its fault is what the handler leaves behind.
              const keys = ['a', 'c', 'b'].filter((key) =>
                fresh.some(({ headers }) => headers['idempotency-key'] === key),
              );
              await steps(...keys.flatMap(scriptOf))(toolsOf(client, run));
            },
            { isolate },
          );
          const other = isolate === 'message' ? 'processed' : failure;
          expect(outcomes.map(summaryOf)).toEqual([other, failure, other]);
          expect(await legsOf(database, run)).toEqual(isolate === 'message' ? ['a', 'c'] : []);
          expect((await dedup.process(messages[1]!, () => undefined)).status).toBe('processed');
        }
      },
    );

    it('when a batch’s COMMIT fails, its events are retried one per transaction in their original order', async () => {
      const run = uniqueName('order');
      const dedup = createDeduplicator({ store: ledger().store, namespace: run });
      const calls: string[] = [];
      const outcomes = await dedup.processBatch(
        ['c', 'b', 'a'].map((key) => messageOf(key)),
        async (fresh, { client }) => {
          const keys = fresh.map(({ headers }) => headers['idempotency-key']).join('');
          calls.push(keys);
          if (!keys.includes('b')) return;
          await toolsOf(client, run).send(
            'CREATE TABLE deferred (n int UNIQUE INITIALLY DEFERRED); INSERT INTO deferred VALUES (1), (1)',
          );
        },
        { isolate: 'message' },
      );
      expect(outcomes.map(summaryOf)).toEqual(['processed', 'handler: TRANSACTION_ENDED', 'processed']);
      expect(calls).toEqual(['cba', 'c', 'b', 'a']);
    });

    it.each(['40001', '25P03'])(
      'another system’s error with the Postgres code %s is a handler failure, and is not retried',
      async (code) => {
        let calls = 0;
        const booked = await book(ledger(), () => {
          calls++;
          throw Object.assign(new Error('the gateway declined'), { code });
        });
        expect([booked, calls]).toEqual([nothing(`handler: ${code}`), 1]);
      },
    );

    it('a handler that is rerun gets the original event, without its earlier mutations', async () => {
      const dedup = createDeduplicator({ store: ledger().store, namespace: uniqueName('again') });
      const outcome = await dedup.process({ ...messageOf('a'), value: '{"cents":5}' }, async (message, { client }) => {
        message.value = JSON.parse(message.value);
        await client.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
        return message.value;
      });
      expect(outcome).toMatchObject({ status: 'processed', attempt: 2, result: { cents: 5 } });
    });

    it('when a batch handler is rerun in the same transaction, a query on the SQL client of its earlier run rejects with TRANSACTION_CLOSED', async () => {
      const dedup = createDeduplicator({ store: ledger().store, namespace: uniqueName('kept') });
      let first: Client | undefined;
      const outcomes = await dedup.processBatch(
        [messageOf('a'), messageOf('b')],
        async (fresh, { client }) => {
          first ??= client;
          if (fresh.length > 1) throw new Error('declined');
          await first.query('SELECT 1');
        },
        { isolate: 'message' },
      );
      expect(outcomes.map(summaryOf)).toEqual(['handler: TRANSACTION_CLOSED', 'handler: TRANSACTION_CLOSED']);
    });
  });
}
