import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { compileCache } from '@sendonce/test-services/node-processes';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Seen } from './sentry-service.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres({ own: true });
});
afterAll(() => postgres.close());

describe.each([
  [10, 'sentry-node-10'],
  [11, '@sentry/node'],
])('with Sentry %i', (major, sentryPackage) => {
  let seen: Seen;
  let printed: string;
  beforeAll(async () => {
    const program = join(import.meta.dirname, 'sentry-service.ts');
    // Sentry 10 itself calls module.register(), which Node has deprecated.
    const ownWarning = major === 10 ? ['--disable-warning=DEP0205'] : [];
    const args = ['--conditions=@sendonce/source', ...ownWarning, program, sentryPackage, postgres.url];
    // The process inherits no variable, which keeps a developer's own Sentry settings out.
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, {
      env: compileCache,
      maxBuffer: 2 ** 26,
    });
    [seen, printed] = [JSON.parse(stdout), stderr];
    expect(Number.parseInt(seen.version, 10)).toBe(major);
  });

  test('nothing is printed', () => {
    expect(printed).toBe('');
  });

  test.each(['first', 'direct', 'outbox', 'resent'])('a handler runs in its request’s trace (event: %s)', (key) => {
    expect(seen.handled[key]).toMatchObject({ traceId: seen.handled[key]!.sentIn, isSampled: true });
  });

  test.each(['direct', 'outbox'])('a trace that is not sampled stays so (event: %s)', (path) => {
    const handled = seen.handled[`unsampled ${path}`]!;
    expect(handled).toMatchObject({ traceId: handled.sentIn, isSampled: false });
  });

  test('a record keeps its own baggage and traceparent beside Sentry’s headers', () => {
    for (const wanted of ['direct', 'outbox']) {
      const { baggage, traceparent, sentryTrace } = seen.headers.find(({ key }) => key === wanted)!;
      expect(sentryTrace).toMatch(/^[0-9a-f]{32}-[0-9a-f]{16}-1$/);
      expect(traceparent).toBe(seen.own.traceparent);
      const entries = baggage.split(',').filter((entry) => /^(tenant|sentry-trace_id)=/.test(entry));
      expect(entries).toEqual(['tenant=acme', `sentry-trace_id=${sentryTrace.split('-')[0]}`]);
    }
  });

  test.each(['composite', 'composite, copied'])(
    'a record has one baggage header, with the active value (propagator: %s)',
    (wanted) => {
      const { baggage, sentryTrace } = seen.headers.find(({ key }) => key === wanted)!;
      const entries = baggage.split(',').filter((entry) => /^(tenant|sentry-trace_id)=/.test(entry));
      expect(entries.toSorted()).toEqual([`sentry-trace_id=${sentryTrace.split('-')[0]}`, 'tenant=active']);
    },
  );

  test('headers that a handler passes on name its own send, in both formats', () => {
    const incoming = seen.headers.findLast(({ key }) => key === 'direct')!;
    const { traceparent, sentryTrace } = seen.headers.find(({ key }) => key === 'passed on')!;
    const [traceId, spanId] = sentryTrace.split('-');
    expect(traceparent).toBe(`00-${seen.handled.direct!.traceId}-${spanId}-01`);
    expect(incoming.traceparent).toContain(traceId);
    expect(incoming.traceparent).not.toContain(spanId);
  });

  test('a dead letter keeps its headers, and leads to the trace in which it failed', () => {
    const letter = seen.headers.find(({ key }) => key === 'foreign 1')!;
    expect(letter).toMatchObject(seen.own);
    expect(letter.sentryTrace.split('-')[0]).toBe(seen.handled['foreign 1']!.traceId);
  });

  test.each([
    ['worker', 'that a worker sends inside startNewTrace'],
    ['foreign', 'without Sentry’s headers'],
  ])('each event has a trace of its own (%s events, %s)', (kind) => {
    const traceIds = [1, 2].map((number) => seen.handled[`${kind} ${number}`]!.traceId);
    expect(traceIds).not.toContain(undefined);
    expect(traceIds[0]).not.toBe(traceIds[1]);
  });

  test('Sentry receives sendonce.retried on a send that the relay has repeated', () => {
    const ofTrace = seen.envelopes.filter((envelope) => envelope.includes(seen.handled.resent!.sentIn));
    expect(ofTrace.join()).toMatch(/"sendonce\.retried":(\{[^}]*"value":)?true/);
  });
});
