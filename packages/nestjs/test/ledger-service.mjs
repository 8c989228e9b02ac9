// A Nest service that uses everything for which the copy of Nest matters, and reports what happened. `layouts.testkit.ts` passes it the
// modules, so that it can load them in different ways.

const topics = [
  'half',
  'scopedHalf',
  'hidden',
  'retried',
  'unprocessable',
  'invalid',
  'subclass',
  'wrapped',
  'namesake',
  'shared',
  'guarded',
  'request',
];

const failOnce = (error) => (run) => {
  if (run === 1) throw error;
};

function controllersOf({ common, core, microservices, rxjs, sendonce }, book, seen) {
  const { Scope } = common;
  function on(topic, work, { scope, decorators = [], pattern = microservices.EventPattern } = {}) {
    class Handler {
      constructor(request) {
        this.request = request;
      }
      handle(payload) {
        seen.runs[topic] = (seen.runs[topic] ?? 0) + 1;
        return work(seen.runs[topic], payload, this.request);
      }
    }
    if (scope !== undefined) common.Inject(core.REQUEST)(Handler, undefined, 0);
    const method = Object.getOwnPropertyDescriptor(Handler.prototype, 'handle');
    for (const decorate of [pattern(topic), ...decorators]) decorate(Handler.prototype, 'handle', method);
    common.Controller({ scope })(Handler);
    return Handler;
  }

  const swallowing = common.UseFilters({ catch: () => rxjs.EMPTY });
  const piping = (operator) => common.UseInterceptors({ intercept: (_, next) => next.handle().pipe(operator) });
  const transfer = (topic) => async (run) => {
    await book(`${topic} debit`);
    failOnce(new Error('a passing failure'))(run);
    await book(`${topic} credit`);
  };
  const share = (_, payload, request) => {
    seen.payloads.push(payload);
    if (request !== undefined) seen.scopes.add(request);
  };
  const isKafka = (context) => context instanceof microservices.KafkaContext;
  const guard = {
    canActivate: (host) => seen.areKafka.push(...[host.switchToRpc().getContext(), {}].map(isKafka)) > 0,
  };
  // These are the application's own classes, with Nest's names.
  class HttpException extends Error {
    getResponse() {
      return {};
    }
  }
  class BadRequestException extends HttpException {}
  class NoCard extends common.UnprocessableEntityException {}

  return [
    on('half', transfer('half'), { decorators: [swallowing] }),
    on('scopedHalf', transfer('scopedHalf'), { decorators: [swallowing], scope: Scope.REQUEST }),
    on('hidden', transfer('hidden'), { decorators: [piping(rxjs.catchError(() => rxjs.EMPTY))] }),
    on('retried', transfer('retried'), { decorators: [piping(rxjs.retry(1))], scope: Scope.REQUEST }),
    on('unprocessable', failOnce(new sendonce.UnprocessableError('no amount'))),
    on('invalid', failOnce(new common.BadRequestException(['no id']))),
    on('subclass', failOnce(new NoCard('no card'))),
    on('wrapped', failOnce(new microservices.RpcException(new sendonce.UnprocessableError('no account')))),
    on('namesake', failOnce(new BadRequestException('try again'))),
    ...[undefined, Scope.REQUEST, Scope.REQUEST].map((scope) => on('shared', share, { scope })),
    on('guarded', () => {}, { decorators: [common.UseGuards(guard)] }),
    on('request', failOnce(new microservices.KafkaRetriableException('later')), {
      pattern: microservices.MessagePattern,
    }),
  ];
}

/** Does what tracers and applications do to a strategy: adds a handler before Nest does, wraps `addHandler`, and shortens stacks. */
function meddleWith(strategy) {
  strategy.addHandler('added-by-hand', async () => {}, true);
  const { addHandler } = strategy;
  const nested = (depth, args) => (depth === 0 ? addHandler.apply(strategy, args) : nested(depth - 1, args));
  strategy.addHandler = (...args) => nested(15, args);
  Error.stackTraceLimit = 0;
}

/** An application's own strategy, which creates ours only when it listens: at once, or `later`. */
function wrapping(Server, create, passOn, when) {
  class Wrapping extends Server {
    async listen(callback) {
      if (when === 'later') await new Promise(setImmediate);
      this.inner = create();
      for (const [pattern, handler] of this.getHandlers()) passOn(this.inner, pattern, handler);
      await this.inner.listen(callback);
    }
    close() {
      return this.inner?.close();
    }
  }
  return new Wrapping();
}

/** `passOn` adds a handler to a strategy from the project's own file, as a strategy of the project would. */
export async function serve(modules, passOn) {
  const { common, core, memory, microservices, nestjs, pg, sendonce } = modules;
  const seen = { warnings: [], runs: {}, payloads: [], scopes: new Set(), areKafka: [] };
  const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
  const db = sendonce.joined(pool);
  const allTopics = [...topics, 'added-by-hand', 'request.reply', 'dlq'];
  const kafka = memory.createMemoryCluster({ topics: Object.fromEntries(allTopics.map((name) => [name, {}])) });
  const logger = ({ code }) => void (/NEST|TURNS/.test(code) && seen.warnings.push(code));
  const client = await sendonce.createClient({ kafka, postgres: pool, logger });
  await pool.query('CREATE TABLE ledger (entry text)');

  class App {}
  const book = (entry) => db.query('INSERT INTO ledger VALUES ($1)', [entry]);
  common.Module({ controllers: controllersOf(modules, book, seen) })(App);
  const { NO_DEDUP, WRAP } = process.env;
  const options = { client, groupId: 'ledger', deadLetterTopic: 'dlq', attempts: 2, ...(NO_DEDUP && { dedup: false }) };
  const create = () => new nestjs.SendonceStrategy(options);
  const strategy = WRAP ? wrapping(microservices.Server, create, passOn, WRAP) : create();
  if (process.env.MEDDLE) meddleWith(strategy);
  const { prepareStackTrace, stackTraceLimit } = Error;
  const app = await core.NestFactory.createMicroservice(App, { strategy, logger: false, abortOnError: false });
  const close = async () => {
    await app.close();
    await client.close();
    await pool.end();
  };
  try {
    await app.listen();
  } catch (error) {
    await close();
    return console.log(JSON.stringify({ refusal: `${error.name}: ${error.message}` }));
  }
  const keepsStacks = Error.prepareStackTrace === prepareStackTrace && Error.stackTraceLimit === stackTraceLimit;

  const headers = { kafka_correlationId: '1', kafka_replyTopic: 'request.reply', kafka_replyPartition: '0' };
  await client.publish(
    topics.map((topic) => ({ topic, key: topic, value: { id: 1 }, ...(topic === 'request' && { headers }) })),
  );
  await client.idle({ timeoutMs: 100_000 });
  const ledger = (await pool.query('TABLE ledger')).rows.map(({ entry }) => entry).sort();
  const deadLetters = kafka
    .records('dlq')
    .map(({ key }) => String(key))
    .sort();
  await close();
  console.log(JSON.stringify({ ...seen, scopes: seen.scopes.size, ledger, deadLetters, keepsStacks }));
}
