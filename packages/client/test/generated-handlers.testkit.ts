/** Random handlers, and the provider and interruptions that they meet. */
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { CallClock } from '../src/testkit/call-clock.testkit.ts';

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

const providerError = (fields) => Object.assign(new Error('from the provider'), { isProviders: true, ...fields });
const ofSendGrid = { code: 400, response: { headers: {}, body: {} } };

/** The errors of requests that had no effect. */
const refusals = {
  unavailable: () => ({ status: 429, retriable: true }),
  refused: () => ({ status: 402, retriable: false }),
  'refused by SendGrid': () => ofSendGrid,
  'refused by SMTP': () => ({ code: 'EAUTH', responseCode: 535, command: 'AUTH PLAIN' }),
  'refused by gRPC': () => ({ code: 3, message: '3 INVALID_ARGUMENT: no' }),
  'refused with a cause': () => ({ status: 400, cause: new Error('invalid address') }),
};
const plainRefusals = { 'refused without a sign': () => ({}) };

/** The errors of requests that had an effect. */
const losses = {
  reset: () => ({ code: 'ECONNRESET', retriable: true }),
  'a gateway’s 503': () => ({ status: 503, retriable: true }),
  'reset behind a 429': () => ({ status: 429, retriable: true, cause: providerError({ code: 'ECONNRESET' }) }),
  'half a body behind a 429': () => ({ status: 429, retriable: true, cause: new SyntaxError('Unexpected end') }),
};
const disguisedLosses = { 'disguised as a refusal': () => ({ status: 400, cause: new Error('no response') }) };

/** Functions that ignore their signal, and succeed after `takesMs` of virtual time. */
const slowInTime = [
  { takesMs: 31_000 },
  { takesMs: 35_000 },
  { takesMs: 299_000 },
  { takesMs: 400_000, timeoutMs: 600_000 },
  { takesMs: 11_000, timeoutMs: 10_000 },
];
const tooSlow = [{ takesMs: 301_000 }, { takesMs: 13_000, timeoutMs: 10_000 }];

/** In a tame case the handler depends on its calls alone, and no response or process is lost. Then nothing may need a report. */
function caseOf(isTame, { mayCrash, mayDisguise = false }) {
  const wild = (...values) => (isTame ? [] : values);
  const failure = fc.oneof(
    { weight: 8, arbitrary: fc.constantFrom('unavailable', 'refused', ...wild('timeout', 'reset')) },
    {
      weight: 4,
      arbitrary: fc.constantFrom(...Object.keys(refusals), ...wild(...Object.keys(losses))),
    },
    { weight: 3, arbitrary: fc.constantFrom(...slowInTime, ...wild(...tooSlow)) },
    ...wild(
      { weight: 4, arbitrary: fc.record({ odd: oddFields, retriable: fc.boolean() }) },
      { weight: 1, arbitrary: fc.constantFrom({ hangs: true }, { hangs: true, timeoutMs: 10_000 }) },
      { weight: 2, arbitrary: fc.constantFrom(...Object.keys(plainRefusals)) },
      ...(mayDisguise ? [{ weight: 1, arbitrary: fc.constantFrom(...Object.keys(disguisedLosses)) }] : []),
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
    audit: fc.constantFrom(null, 'outside'),
    /** Whether it runs at repeatable read, and first reads a row that changes during each request. */
    hasConflicts: fc.boolean(),
    publishesFirst: fc.boolean(),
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

export const cases = (options) => fc.oneof(caseOf(true, options), caseOf(false, options));

const earlyReturn = Symbol('return');
/** After this many runs, an event counts as endless, and its handler returns at once so that the test can end. */
const maxRuns = 30;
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
  /** For each request that started while another of its call was running: the call's name, and what that other one was like. */
  overlaps = [];
  /** The call's name for each request that has returned a result. */
  returned = [];
  /** The requests that followed a caught error of a call that had acted, and was not optional. */
  pastDoubt = [];
  /** Whether the event was given up, because its runs could not reach an earlier run's call. */
  isRefused = false;
  /** The calls that have acted, and have thrown what no library could tell from a refusal. */
  disguised = new Set();
  /** The calls that were running when their process died. */
  cutOff = new Set();
  /** Whether a run has waited for a function that never ends, until its process was killed. */
  hasHung = false;
  /** Whether a run has stopped where its process is to die. */
  awaitsCrash = false;
  /** Those that have run its handler. */
  members = new Set();
  #received = new Set();
  #requests = new Map();
  /** How many requests of each call fail, unless all do. */
  #failing = new Map();
  /** The requests whose functions have not ended. */
  #running = new Set();
  /** The calls that have not settled. */
  #pending = new Set();
  #clocks = new Map();
  #attempts = new Set();
  #runs = 0;
  #crashes = 0;

  /** `touch` changes the row that the handler reads. `sdk` is the client package, of this or of an earlier release. */
  constructor(id, generated, touch, sdk) {
    this.sdk = sdk;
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

  /** How many more runs it takes until the event counts as endless. */
  get runsLeft() {
    return maxRuns + 1 - this.#runs;
  }

  get isEndless() {
    return this.#runs > maxRuns;
  }

  noteCrash() {
    for (const { name } of this.#pending) this.cutOff.add(name);
    this.#pending.clear();
    this.#running.clear();
    this.#crashes++;
    this.awaitsCrash = false;
  }

  /** Each call of each member has its own time, so that a slow one does not make the others time out. */
  #clockOf(call) {
    if (!this.#clocks.has(call)) this.#clocks.set(call, new CallClock());
    return this.#clocks.get(call);
  }

  #noteRequest(request) {
    const { name, pool } = request;
    this.#requests.set(name, (this.#requests.get(name) ?? 0) + 1);
    if (this.#received.has(name)) this.repeats.push(name);
    for (const other of [...this.#running].filter((each) => each.name === name)) {
      this.overlaps.push({ name, failure: other.failure, isOfSameMember: other.pool === pool });
      other.overtaken.resolve();
    }
    this.#running.add(request);
  }

  async handle(context, pool) {
    if (this.isEndless) return;
    const { way, audit, hasConflicts, publishesFirst } = this.generated;
    const { currentContext, joined, outside } = this.sdk;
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
    const doubts = new Set();
    let points = 0;
    const point = async ({ isInProvider = false, isLast = false } = {}) => {
      if (crashes !== this.#crashes) await new Promise(() => {});
      if (how === undefined || (points++ < at && !isLast)) return;
      if (how === 'crash') await new Promise(() => Object.assign(this, { awaitsCrash: true }));
      if (isInProvider) return;
      if (how === 'conflict' && isLast) await client.query("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$");
      if (how === 'error') throw new Error('interrupted');
    };
    const make = async (name, { failures, turns, otherwise, maxWaitMs }) => {
      const followed = [...doubts].filter((each) => each !== name);
      const failure = failures[this.#requests.get(name) ?? 0] ?? otherwise;
      const request = { name, failure, pool, overtaken: Promise.withResolvers() };
      const clock = this.#clockOf(`${pool.options.application_name} ${name}`);
      this.#failing.set(name, failures.length);
      const respond = async ({ idempotencyKey, signal }) => {
        await point({ isInProvider: true });
        for (let turn = 0; turn < turns; turn++) await setImmediate();
        if (hasConflicts) await this.touch();
        const refusal = typeof failure === 'string' && { ...refusals, ...plainRefusals }[failure];
        if (refusal) throw providerError({ ...refusal(), isRefusal: true });
        this.ledger.set(idempotencyKey, name);
        await point({ isInProvider: true });
        const loss = typeof failure === 'string' && { ...losses, ...disguisedLosses }[failure];
        if (Object.hasOwn(disguisedLosses, String(failure))) this.disguised.add(name);
        if (loss) throw providerError(loss());
        if (failure?.odd) throw providerError({ ...failure.odd, retriable: failure.retriable });
        if (failure === 'timeout') await clock.pass(30_000).then(() => signal.throwIfAborted());
        if (failure?.hangs) {
          await clock.pass(Number.POSITIVE_INFINITY);
          if (this.#pending.has(request)) Object.assign(this, { hasHung: true, awaitsCrash: true });
          await new Promise(() => {});
        }
        if (failure?.takesMs) await clock.pass(failure.takesMs);
        // A function that is no longer awaited ends at once, or only when the next request has started.
        if (!this.#pending.has(request) && turns % 2 === 1) await request.overtaken.promise;
        this.returned.push(name);
        return name;
      };
      const provider = (given) => {
        this.#noteRequest(request);
        if (followed.some((each) => doubts.has(each))) this.pastDoubt.push(name);
        return respond(given).finally(() => this.#running.delete(request));
      };
      this.#pending.add(request);
      try {
        results.push(await clock.run(() => call(name, provider, { timeoutMs: failure?.timeoutMs, maxWaitMs })));
        doubts.delete(name);
      } catch (error) {
        const hasActed = [...this.ledger.values()].includes(name) && error.isProviders && !error.isRefusal;
        if (error.status === 402) doubts.delete(name);
        else if (hasActed && maxWaitMs === undefined) doubts.add(name);
        throw error;
      } finally {
        this.#pending.delete(request);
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
      // An optional call. Every request has an effect and fails, and the handler goes on.
      notify: (path, { odd }) =>
        attempt(make(path, { failures: [], turns: 0, otherwise: { odd }, maxWaitMs: 0 }), () => {}),
      returnInRun: (_, step) => step.run === run && Promise.reject(earlyReturn),
    };
    const block = async (path, given) => {
      for (const [index, step] of given.entries()) {
        await point();
        await steps[step.kind](`${path}/${index}`, step);
      }
    };
    await block('', this.generated.block).catch((error) => error === earlyReturn || Promise.reject(error));
    const publishInvoice = () => publish({ topic: 'invoices', key: this.id, value: results });
    if (publishesFirst) await publishInvoice();
    await client.query('INSERT INTO booked VALUES ($1, $2)', [this.id, results]);
    if (hasTransaction) await client.query('COMMIT');
    const auditSql = `INSERT INTO audit_${this.id} DEFAULT VALUES`;
    if (audit !== null) await outside(() => joined(pool).query(auditSql));
    await point();
    if (!publishesFirst) await publishInvoice();
    await point({ isLast: true });
  }
}
