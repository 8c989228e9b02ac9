/** Random handlers, and the provider and interruptions that they meet. */
import { setImmediate } from 'node:timers/promises';
import fc from 'fast-check';
import { currentContext, joined, outside } from '../src/index.ts';

const kindOf = (kind, fields = {}) => fc.record({ kind: fc.constant(kind), ...fields });

/** The fields of an error that no list of known errors could have, and that shows no refusal. */
const oddFields = fc.record(
  {
    name: fc.string(),
    type: fc.string(),
    code: fc.oneof(fc.string(), fc.nat(16)),
    statusCode: fc.constantFrom(200, 408, 409, 500, 502),
    cause: fc.dictionary(fc.string(), fc.oneof(fc.string(), fc.boolean()), { maxKeys: 2 }),
  },
  { requiredKeys: [] },
);

/** In a tame case the handler depends on its calls alone, and no response or process is lost. Then nothing may need a report. */
function caseOf(isTame, mayCrash) {
  const wild = (...values) => (isTame ? [] : values);
  const failure = fc.oneof(
    { weight: 12, arbitrary: fc.constantFrom('unavailable', 'refused', ...wild('timeout', 'reset')) },
    ...wild(
      { weight: 4, arbitrary: fc.record({ odd: oddFields, retriable: fc.boolean() }) },
      // These ignore their signal, and take two seconds each.
      { weight: 1, arbitrary: fc.constantFrom('never', 'late') },
    ),
  );
  const request = fc.record({
    /** Of its first requests. Later ones succeed. */
    failures: fc.array(failure, { maxLength: 2 }),
    turns: fc.nat(20),
  });
  const { block } = fc.letrec((tie) => ({
    block: fc.array(tie('step'), { minLength: 1, maxLength: 2 }),
    step: fc.oneof(
      { maxDepth: 2 },
      kindOf('call', { request }),
      kindOf('read'),
      kindOf('loop', { request, otherwise: tie('block') }),
      kindOf('race', { requests: fc.tuple(request, request) }),
      kindOf('fallback', { body: tie('block'), otherwise: tie('block') }),
      kindOf('all', { branches: fc.tuple(tie('block'), tie('block')) }),
      kindOf('returnOnError', { body: tie('block') }),
      ...wild(kindOf('compensate', { body: tie('block'), request }), kindOf('returnInRun', { run: fc.nat(3) })),
      ...wild(kindOf('notify', { odd: oddFields })),
    ),
  }));
  return fc.record({
    isTame: fc.constant(isTame),
    /** How it reaches the database. */
    way: fc.constantFrom('client', 'joined', 'joined transaction'),
    /** A further write, which is not in its transaction. */
    audit: fc.constantFrom(null, 'outside', ...wild('escaping')),
    /** Whether it runs at repeatable read, and first reads a row that changes during each request. */
    hasConflicts: fc.boolean(),
    block,
    /** One for each of the first runs: at that point of it, or else at its end. */
    interruptions: fc.array(
      fc.record({
        how: fc.constantFrom('error', 'conflict', ...(mayCrash ? wild('crash', 'crash') : [])),
        at: fc.nat(12),
      }),
      { minLength: 1, maxLength: 2 },
    ),
  });
}

export const cases = ({ mayCrash }) => fc.oneof(caseOf(true, mayCrash), caseOf(false, mayCrash));

const earlyReturn = Symbol('return');
const providerError = (fields) => Object.assign(new Error('from the provider'), { isProviders: true, ...fields });
const caught = (error) => (error.isProviders || error.code === 'CALL_TIMEOUT' ? error : Promise.reject(error));

async function allOf(promises) {
  const failed = (await Promise.allSettled(promises))
    .filter(({ status }) => status === 'rejected')
    .map(({ reason }) => reason);
  for (const error of failed) await caught(error);
  if (failed.length > 0) throw failed[0];
}

/** One event, through all runs of its handler. */
export class GeneratedEvent {
  /** The provider's: the call's name by idempotency key. */
  ledger = new Map();
  /** Requests for a result that a run had been given already. */
  repeats = [];
  /** Whether a run has stopped where its process is to die. */
  awaitsCrash = false;
  /** Those that have run its handler. */
  members = new Set();
  #received = new Set();
  #requests = new Map();
  /** How many requests of each call fail, unless all do. */
  #failing = new Map();
  #attempts = new Set();
  #runs = 0;
  #crashes = 0;

  /** `touch` changes the row that the handler reads. */
  constructor(id, generated, touch) {
    this.id = id;
    this.generated = generated;
    this.touch = touch;
  }

  /** The calls that were made more often than their own failures and the handler's attempts explain. */
  excessRequests(perAttempt) {
    return [...this.#requests].filter(
      ([name, count]) => count > this.#failing.get(name) + perAttempt * this.#attempts.size,
    );
  }

  noteCrash() {
    this.#crashes++;
    this.awaitsCrash = false;
  }

  async handle(context, pool) {
    const { way, audit, hasConflicts } = this.generated;
    const { call, publish } = way === 'client' ? context : currentContext();
    const hasTransaction = hasConflicts || way === 'joined transaction';
    const client = way === 'client' ? context.client : hasTransaction ? await joined(pool).connect() : joined(pool);
    if (hasTransaction) await client.query(hasConflicts ? 'BEGIN ISOLATION LEVEL REPEATABLE READ' : 'BEGIN');
    if (hasConflicts) await client.query('SELECT visits FROM busy WHERE id = $1', [this.id]);
    this.members.add(pool);
    this.#attempts.add(`${pool.options.application_name} ${context.attempt}`);
    const run = this.#runs++;
    const { how, at } = this.generated.interruptions[run] ?? {};
    const crashes = this.#crashes;
    const results = [];
    let points = 0;
    const point = async ({ isInProvider = false, isLast = false } = {}) => {
      if (crashes !== this.#crashes) await new Promise(() => {});
      if (how === undefined || (points++ < at && !isLast)) return;
      if (how === 'crash') await new Promise(() => Object.assign(this, { awaitsCrash: true }));
      if (isInProvider) return;
      if (how === 'conflict' && isLast) await client.query("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$");
      if (how === 'error') throw new Error('interrupted');
    };
    const make = async (name, { failures, turns, otherwise }) => {
      const failure = failures[this.#requests.get(name) ?? 0] ?? otherwise;
      const ended = Promise.withResolvers();
      this.#failing.set(name, failures.length);
      const provider = async ({ idempotencyKey, signal }) => {
        this.#requests.set(name, (this.#requests.get(name) ?? 0) + 1);
        if (this.#received.has(name)) this.repeats.push(name);
        await point({ isInProvider: true });
        for (let turn = 0; turn < turns; turn++) await setImmediate();
        if (hasConflicts) await this.touch();
        if (failure === 'unavailable') throw providerError({ status: 503, retriable: true });
        if (failure === 'refused') throw providerError({ status: 402, retriable: false });
        this.ledger.set(idempotencyKey, name);
        await point({ isInProvider: true });
        if (failure === 'reset') throw providerError({ code: 'ECONNRESET', retriable: true });
        if (failure?.odd) throw providerError({ ...failure.odd, retriable: failure.retriable });
        if (failure === 'never') await new Promise(() => {});
        if (failure === 'late') return ended.promise.then(() => name);
        if (failure === 'timeout' && !signal.aborted)
          await new Promise((resolve) => signal.addEventListener('abort', resolve));
        signal.throwIfAborted();
        return name;
      };
      const options = ['timeout', 'never', 'late'].includes(failure) ? { timeoutMs: 1 } : {};
      try {
        results.push(await call(name, provider, options));
      } finally {
        ended.resolve();
      }
      this.#received.add(name);
      return name;
    };
    const attempt = (running, then) => running.catch(async (error) => then(await caught(error)));
    const steps = {
      call: (path, { request }) => make(path, request),
      read: () => client.query('SELECT count(*) FROM invoices'),
      loop: (path, { request, otherwise }) =>
        attempt(make(path, request), () => attempt(make(path, request), () => block(path, otherwise))),
      async race(path, { requests }) {
        const racing = requests.map((request, index) => make(`${path} racer ${index}`, request));
        const winner = await Promise.race(racing).finally(() => Promise.allSettled(racing));
        await make(`${winner} confirmed`, { failures: [], turns: 0 });
      },
      fallback: (path, { body, otherwise }) => attempt(block(path, body), () => block(`${path} else`, otherwise)),
      all: (path, { branches }) => allOf(branches.map((each, index) => block(`${path} branch ${index}`, each))),
      returnOnError: (path, { body }) => attempt(block(path, body), () => Promise.reject(earlyReturn)),
      compensate: (path, { body, request }) =>
        attempt(block(path, body), (error) => make(`${path} undo`, request).then(() => Promise.reject(error))),
      // Every request has an effect and fails, and the handler goes on.
      notify: (path, { odd }) => attempt(make(path, { failures: [], turns: 0, otherwise: { odd } }), () => {}),
      returnInRun: (_, step) => step.run === run && Promise.reject(earlyReturn),
    };
    const block = async (path, given) => {
      for (const [index, step] of given.entries()) {
        await point();
        await steps[step.kind](`${path}/${index}`, step);
      }
    };
    await block('', this.generated.block).catch((error) => error === earlyReturn || Promise.reject(error));
    await client.query('INSERT INTO booked VALUES ($1, $2)', [this.id, results]);
    if (hasTransaction) await client.query('COMMIT');
    const auditSql = `INSERT INTO audit_${this.id} DEFAULT VALUES`;
    if (audit !== null)
      await (audit === 'outside' ? outside(() => joined(pool).query(auditSql)) : pool.query(auditSql));
    await point();
    await publish({ topic: 'invoices', key: this.id, value: results });
    await point({ isLast: true });
  }
}
