/**
 * A service with the Sentry package that its first argument names, for `sentry.long.test.ts`. It prints what it has seen as JSON. It needs
 * a process of its own, since Sentry registers globally. Sentry's transport sends nothing.
 */
import { registerHooks } from 'node:module';
import type * as SentrySdk from '@sentry/node';
import pg from 'pg';

const [sentryPackage, postgresUrl] = process.argv.slice(2) as [string, string];
// In a user's project, sendonce gets the same copy of the API as Sentry. Here there are two, since Sentry 10 needs an older one.
const parentURL = import.meta.resolve(sentryPackage);
registerHooks({
  resolve: (specifier, from, next) =>
    next(
      specifier,
      specifier === '@opentelemetry/api' && from.parentURL?.endsWith('.ts') ? { ...from, parentURL } : from,
    ),
});
const Sentry: typeof SentrySdk = await import(sentryPackage);
const { CompositePropagator, W3CBaggagePropagator } = await import('@opentelemetry/core');
const { context, propagation, trace } = await import('@opentelemetry/api');
const { createClient, UnprocessableError } = await import('@sendonce/client');
const { createTelemetry } = await import('@sendonce/otel');
const { createMemoryCluster } = await import('@sendonce/transport-memory');

const kafka = createMemoryCluster({ topics: { orders: {}, own: {}, foreign: {}, dead: {} } });
const telemetry = createTelemetry({ rootSpansPerSecond: Number.MAX_SAFE_INTEGER });
// This client starts before Sentry does.
const direct = await createClient({ kafka, telemetry, logger() {} });

const envelopes: string[] = [];
Sentry.init({
  dsn: 'http://key@127.0.0.1/1',
  transport: () => ({
    async send(envelope) {
      envelopes.push(JSON.stringify(envelope));
      return {};
    },
    flush: async () => true,
  }),
  tracesSampler: ({ name, inheritOrSampleWith }) => (name === 'unsampled' ? 0 : inheritOrSampleWith(1)),
  enableOpenTelemetrySetup: true,
  propagateTraceparent: true,
  defaultIntegrations: false,
  sendClientReports: false,
  spotlight: false,
});

const request = (work: (traceId: string) => Promise<unknown>, name = 'request') =>
  Sentry.startNewTrace(() => Sentry.startSpan({ name }, (span) => work(span.spanContext().traceId)));
await request((traceId) => direct.publish({ topic: 'orders', key: 'first', value: traceId }));

const pool = new pg.Pool({ connectionString: postgresUrl });
const schema = sentryPackage.replaceAll(/\W/g, '_');
const withOutbox = await createClient({ kafka, postgres: pool, schema, telemetry, logger() {} });
const untraced = await createClient({ kafka, logger() {} });
const own = { baggage: 'tenant=acme, sentry-trace_id=stale', traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-03` };
const topicAuthorizationFailed = 29;
kafka.faults.injectError(topicAuthorizationFailed, { topic: 'orders' });
await request((traceId) => withOutbox.publish({ topic: 'orders', key: 'resent', value: traceId }));
await withOutbox.idle();
for (const [key, client] of Object.entries({ direct, outbox: withOutbox })) {
  await request((traceId) => client.publish({ topic: 'orders', key, value: traceId }));
  await request((traceId) => client.publish({ topic: 'orders', key: `unsampled ${key}`, value: traceId }), 'unsampled');
  await request((traceId) => client.publish({ topic: 'own', key, value: traceId, headers: own }));
  await client.idle();
}
for (const key of ['worker 1', 'worker 2'])
  await Sentry.startNewTrace(() => direct.publish({ topic: 'orders', key, value: '' }));
await untraced.publish(['foreign 1', 'foreign 2'].map((key) => ({ topic: 'foreign', key, value: '', headers: own })));

const handled: Record<string, { sentIn: string; traceId: string | undefined; isSampled: boolean }> = {};
await direct.consume({
  groupId: 'billing',
  topics: ['orders', 'foreign'],
  deadLetterTopic: 'dead',
  async handle({ topic, key, value, headers }, { publish }) {
    const span = trace.getActiveSpan()?.spanContext();
    handled[`${key}`] = { sentIn: `${value}`, traceId: span?.traceId, isSampled: span?.traceFlags === 1 };
    if (topic === 'foreign') throw new UnprocessableError('The total is negative.');
    if (key?.toString() === 'direct') await publish({ topic: 'own', key: 'passed on', value: '', headers });
  },
});
await direct.idle();
const sentrys = Reflect.get(globalThis, Symbol.for('opentelemetry.js.api.1')).propagation;
propagation.disable();
propagation.setGlobalPropagator(new CompositePropagator({ propagators: [new W3CBaggagePropagator(), sentrys] }));
await request(() => {
  const withTenant = propagation.setBaggage(
    context.active(),
    propagation.createBaggage({ tenant: { value: 'active' } }),
  );
  const events = [{ key: 'composite' }, { key: 'composite, copied', headers: own }];
  return context.with(withTenant, () => direct.publish(events.map((each) => ({ topic: 'own', value: '', ...each }))));
});
await Promise.all([direct.close(), withOutbox.close(), untraced.close()]);
await Promise.all([pool.end(), Sentry.close()]);

const headers = [...kafka.records('own'), ...kafka.records('dead'), ...kafka.records('orders')].map((record) => ({
  key: `${record.key}`,
  baggage: `${record.headers.baggage}`,
  traceparent: `${record.headers.traceparent}`,
  sentryTrace: `${record.headers['sentry-trace']}`,
}));
const seen = { version: Sentry.SDK_VERSION, own, handled, headers, envelopes };
export type Seen = typeof seen;
process.stdout.write(JSON.stringify(seen));
