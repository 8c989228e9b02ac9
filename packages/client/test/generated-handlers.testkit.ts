/** Random handlers, and the provider and interruptions that they meet. */
import { setImmediate } from 'node:timers/promises';
import fc from 'fast-check';
import { currentContext, joined, outside } from '../src/index.ts';

const kindOf = (kind, fields = {}) => fc.record({ kind: fc.constant(kind), ...fields });

/** In a tame case the handler depends on its calls alone, and no response or process is lost. Then nothing may need a report. */
function caseOf(isTame) {
  const wild = (...values) => (isTame ? [] : values);
  const request = fc.record({
    /** Of its first requests. Later ones succeed. */
    failures: fc.array(fc.constantFrom('unavailable', 'refused', ...wild('timeout', 'reset')), { maxLength: 2 }),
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
    ),
  }));
  return fc.record({
    isTame: fc.constant(isTame),
    /** How it reaches the database. */
    way: fc.constantFrom('client', 'joined', 'joined transaction'),
    /** A further write, which is not in its transaction. */
    audit: fc.constantFrom(null, 'outside', ...wild('escaping')),
    block,
    /** One for each of the first runs: at that point of it, or else at its end. */
    interruptions: fc.array(
      fc.record({ how: fc.constantFrom('error', 'conflict', ...wild('crash', 'crash')), at: fc.nat(12) }),
      { minLength: 1, maxLength: 2 },
    ),
  });
}

export const cases = fc.oneof(caseOf(true), caseOf(false));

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
  #received = new Set();
  #requests = new Map();
  #runs = 0;
  #crashes = 0;

  constructor(id, generated) {
    this.id = id;
    this.generated = generated;
  }

  noteCrash() {
    this.#crashes++;
    this.awaitsCrash = false;
  }

  async handle(context, pool) {
    const { way, audit } = this.generated;
    const { call, publish } = way === 'client' ? context : currentContext();
    const client = way === 'client' ? context.client : way === 'joined' ? joined(pool) : await joined(pool).connect();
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
    const make = async (name, { failures, turns }) => {
      const failure = failures[this.#requests.get(name) ?? 0];
      const provider = async ({ idempotencyKey, signal }) => {
        this.#requests.set(name, (this.#requests.get(name) ?? 0) + 1);
        if (this.#received.has(name)) this.repeats.push(name);
        await point({ isInProvider: true });
        for (let turn = 0; turn < turns; turn++) await setImmediate();
        if (failure === 'unavailable' || failure === 'refused')
          throw providerError({ retriable: failure === 'unavailable' });
        this.ledger.set(idempotencyKey, name);
        await point({ isInProvider: true });
        if (failure === 'reset') throw providerError({ code: 'ECONNRESET', retriable: true });
        if (failure === 'timeout' && !signal.aborted)
          await new Promise((resolve) => signal.addEventListener('abort', resolve));
        signal.throwIfAborted();
        return name;
      };
      results.push(await call(name, provider, failure === 'timeout' ? { timeoutMs: 1 } : {}));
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
      returnInRun: (_, step) => step.run === run && Promise.reject(earlyReturn),
    };
    const block = async (path, given) => {
      for (const [index, step] of given.entries()) {
        await point();
        await steps[step.kind](`${path}/${index}`, step);
      }
    };
    if (way === 'joined transaction') await client.query('BEGIN');
    await block('', this.generated.block).catch((error) => error === earlyReturn || Promise.reject(error));
    await client.query('INSERT INTO booked VALUES ($1, $2)', [this.id, results]);
    if (way === 'joined transaction') await client.query('COMMIT');
    const auditSql = `INSERT INTO audit_${this.id} DEFAULT VALUES`;
    if (audit !== null)
      await (audit === 'outside' ? outside(() => joined(pool).query(auditSql)) : pool.query(auditSql));
    await point();
    await publish({ topic: 'invoices', key: this.id, value: results });
    await point({ isLast: true });
  }
}
