import {
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  type TextMapPropagator,
  TraceFlags,
  trace,
} from '@opentelemetry/api';
import { suppressTracing, TraceState } from '@opentelemetry/core';
import type { MessageHeaders } from '@sendonce/consumer-dedup';
import type { ProducerRecord, RecordHeaders } from '@sendonce/producer-core';
import { watch } from '@sendonce/test-services/outcome';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { HeaderPropagation } from './propagation.ts';
import { bench, inSpan, linksTo, unsampledContext, useContexts, w3c, withBaggage } from './testkit/observed.testkit.ts';

const payment = { topic: 'payments', value: '20.00 EUR' };
const traceId = '0af7651916cd43dd8448eb211c80319c';
const supplied = `00-${traceId}-b7ad6b7169203331-01`;
const earlier = `00-${'ef'.repeat(16)}-b7ad6b7169203331-01`;

/** Sends a record, and returns the headers that the broker stored. */
async function sentHeaders(
  all: Awaited<ReturnType<typeof bench>>,
  send: () => Promise<unknown>,
): Promise<[string, string | null][]> {
  const consumer = all.cluster.consumer({ groupId: 'g', topics: ['payments'] });
  const outcome = watch(send());
  await all.runtime.advance(100);
  expect(outcome.error).toBeUndefined();
  const { value } = await consumer[Symbol.asyncIterator]().next();
  return value!.headers.map(([name, bytes]) => [String(name), bytes === null ? null : String(bytes)]);
}

describe('trace headers on sent records, and suppression of tracing', () => {
  test('the traceparent header identifies the record’s send span', async () => {
    const all = await bench();
    const headers = await sentHeaders(all, () =>
      inSpan(all.tracerProvider, 'POST /pay', () => all.producer.send(payment)),
    );
    const { traceId: id, spanId } = all.spans.one('send payments').spanContext();
    expect(headers).toEqual([['traceparent', `00-${id}-${spanId}-01`]]);
  });

  test('the producer sends the caller’s headers unchanged, followed by the trace headers, without modifying the caller’s record object', async () => {
    const all = await bench();
    const headers: RecordHeaders = Object.freeze([
      ['b', '1'],
      ['a', '2'],
      ['b', '3'],
      ['empty', null],
    ] as const);
    const record: ProducerRecord = Object.freeze({ ...payment, headers });
    const sent = await sentHeaders(all, () => inSpan(all.tracerProvider, 'POST /pay', () => all.producer.send(record)));
    expect(sent).toEqual([
      ['b', '1'],
      ['a', '2'],
      ['b', '3'],
      ['empty', null],
      ['traceparent', expect.any(String)],
    ]);
  });

  test('when the caller gives headers as an object with several values for one name, adding trace headers keeps all those values', async () => {
    const all = await bench();
    const record = { ...payment, headers: { a: ['1', '2'], b: Buffer.from('3') } };
    const sent = await sentHeaders(all, () => inSpan(all.tracerProvider, 'POST /pay', () => all.producer.send(record)));
    expect(sent.slice(0, 3)).toEqual([
      ['a', '1'],
      ['a', '2'],
      ['b', '3'],
    ]);
  });

  test('in an unsampled trace, the record still gets traceparent and baggage headers, although the send gets no span', async () => {
    const all = await bench();
    const before = all.spans.started;
    const carried = withBaggage(unsampledContext(), { tenant: 'blue' });
    const headers = await sentHeaders(all, () => context.with(carried, () => all.producer.send(payment)));
    expect(headers).toEqual([
      ['traceparent', `00-${traceId}-b7ad6b7169203331-00`],
      ['baggage', 'tenant=blue'],
    ]);
    expect(all.spans.started).toBe(before);
  });

  test('with rootSpansPerSecond: 0, a record that is sent outside any trace still gets a baggage header', async () => {
    const all = await bench({ telemetry: { rootSpansPerSecond: 0 } });
    const carried = withBaggage(ROOT_CONTEXT, { tenant: 'blue' });
    const headers = await sentHeaders(all, () => context.with(carried, () => all.producer.send(payment)));
    expect(headers).toEqual([['baggage', 'tenant=blue']]);
  });

  test('with propagate: false, the record gets no trace headers, although the send gets a span', async () => {
    const all = await bench({ telemetry: { propagate: false } });
    const headers = await sentHeaders(all, () =>
      inSpan(all.tracerProvider, 'POST /pay', () => all.producer.send(payment)),
    );
    expect(headers).toEqual([]);
    expect(all.spans.named('send payments')).toHaveLength(1);
  });

  test('in a context from OpenTelemetry’s suppressTracing(), the record gets no trace headers, and the send gets no span', async () => {
    const all = await bench();
    const before = all.spans.started;
    const suppressed = suppressTracing(
      trace.setSpan(ROOT_CONTEXT, all.tracerProvider.getTracer('t').startSpan('exporter')),
    );
    const headers = await sentHeaders(all, () => context.with(suppressed, () => all.producer.send(payment)));
    expect(headers).toEqual([]);
    expect(all.spans.started).toBe(before + 1);
  });

  test('inside telemetry.untraced(), no span is active, and new spans are not recorded', async () => {
    const { telemetry, tracerProvider } = await bench();
    const probe = () => [trace.getActiveSpan(), tracerProvider.getTracer('pg').startSpan('query').isRecording()];
    expect(await inSpan(tracerProvider, 'start-up', async () => telemetry.untraced?.(probe))).toEqual([
      undefined,
      false,
    ]);
  });

  test('when the caller sets a valid traceparent header, the producer keeps it, and the send span links to that trace', async () => {
    const all = await bench();
    const record = { ...payment, headers: { traceparent: supplied } };
    const headers = await sentHeaders(all, () => inSpan(all.tracerProvider, 'relay', () => all.producer.send(record)));
    expect(headers).toEqual([['traceparent', supplied]]);
    const message = all.spans.one('send payments');
    expect(message.kind).toBe(SpanKind.CLIENT);
    expect(message.spanContext().traceId).toBe(all.spans.one('relay').spanContext().traceId);
    expect(message.links.map((link) => link.context.traceId)).toEqual([traceId]);
  });

  test.each<[string, RecordHeaders]>([
    ['malformed', [['traceparent', '00-nonsense-01']]],
    ['empty', [['traceparent', '']]],
    ['null', [['traceparent', null]]],
    ['binary', [['traceparent', Buffer.from([0xff, 0xfe, 0, 0x80])]]],
    ['all zero', [['traceparent', `00-${'0'.repeat(32)}-${'0'.repeat(16)}-01`]]],
    ['huge', [['traceparent', `00-${'a'.repeat(100_000)}`]]],
    [
      'given twice with different values',
      [
        ['traceparent', supplied],
        ['traceparent', supplied.replace('b7', 'b8')],
      ],
    ],
  ])(
    'when the caller’s traceparent header is %s, the producer replaces it with a valid one',
    async (_what, headers) => {
      const all = await bench();
      const record = { ...payment, headers: [['own', '1'] as const, ...(headers as [string, string][])] };
      const sent = await sentHeaders(all, () =>
        inSpan(all.tracerProvider, 'POST /pay', () => all.producer.send(record)),
      );
      const { traceId: id, spanId } = all.spans.one('send payments').spanContext();
      expect(sent).toEqual([
        ['own', '1'],
        ['traceparent', `00-${id}-${spanId}-01`],
      ]);
      expect(linksTo(all.spans.one('send payments'), all.spans.one('POST /pay'))).toBe(false);
    },
  );
});

describe('HeaderPropagation, which reads and writes a record’s trace headers,', () => {
  beforeEach(useContexts);
  let conflicts = 0;
  const headers = new HeaderPropagation(w3c, () => conflicts++);
  beforeEach(() => {
    conflicts = 0;
  });

  test.each([
    ['an object with string values', { traceparent: supplied }],
    ['an object with Buffer values', { traceparent: Buffer.from(supplied) }],
    ['a Map', new Map([['traceparent', supplied]])],
    ['a Map with Buffer keys', new Map([[Buffer.from('traceparent'), Buffer.from(supplied)]])],
    ['[name, value] pairs', [['traceparent', Buffer.from(supplied)]] as [string, Buffer][]],
    ['an array with one object per header', [{ other: 'x' }, { traceparent: supplied }]],
    [
      '[name, value] pairs that contain the same traceparent twice',
      [
        ['traceparent', supplied],
        ['traceparent', supplied],
      ] as [string, string][],
    ],
  ])('extracts the trace context from headers given as %s', (_what, given) => {
    expect(headers.extract(given)).toMatchObject({ traceId, traceFlags: TraceFlags.SAMPLED, isRemote: true });
    expect(conflicts).toBe(0);
  });

  test('extracts no context from two different traceparent headers, and reports that they disagree', () => {
    const other = supplied.replace('b7', 'b8');
    expect(
      headers.extract([
        ['traceparent', supplied],
        ['traceparent', other],
      ]),
    ).toBeNull();
    expect(conflicts).toBe(1);
  });

  test('merges repeated tracestate and baggage headers into one list each', () => {
    const read = headers.extractInto(ROOT_CONTEXT, [
      ['traceparent', supplied],
      ['tracestate', 'a=1'],
      ['tracestate', 'b=2'],
      ['baggage', 'x=1'],
      ['baggage', 'y=2'],
    ]);
    expect(trace.getSpanContext(read)!.traceState!.serialize()).toBe('a=1,b=2');
    expect(
      propagation
        .getBaggage(read)!
        .getAllEntries()
        .map(([name]) => name),
    ).toEqual(['x', 'y']);
  });

  test('writes the same headers as OpenTelemetry’s W3C propagator, even when it bypasses that propagator for speed', async () => {
    const ours = new HeaderPropagation(w3c, () => {});
    ours.refresh();
    const hex = (length: number) => fc.stringMatching(new RegExp(`^[0-9a-f]{${length}}$`));
    const id = (length: number) =>
      fc.oneof(
        { arbitrary: hex(length), weight: 5 },
        hex(length).map((text) => text.toUpperCase()),
        fc.constant('0'.repeat(length)),
        fc.string(),
      );
    const state = fc.option(fc.constant(new TraceState('a=1,b=2')), { nil: undefined });
    const spanContexts = fc.record({ traceId: id(32), spanId: id(16), traceFlags: fc.nat(3), traceState: state });
    await fc.assert(
      fc.property(spanContexts, fc.boolean(), ({ traceState, ...rest }, hasBaggage) => {
        const span = trace.setSpanContext(ROOT_CONTEXT, traceState === undefined ? rest : { ...rest, traceState });
        const carried = hasBaggage ? withBaggage(span, { tenant: 'blue' }) : span;
        const expected: [string, string][] = [];
        w3c.inject(carried, expected, { set: (carrier, name, value) => void carrier.push([name, value]) });
        expect(ours.inject(undefined, carried)).toEqual(expected.length === 0 ? null : expected);
      }),
    );
  });

  test('with a custom propagator, writes that propagator’s header in place of an existing header of the same name', () => {
    const b3: TextMapPropagator = {
      fields: () => ['b3'],
      inject: (from, carrier, { set }) => set(carrier, 'b3', trace.getSpanContext(from)!.traceId),
      extract: (from) => from,
    };
    const ours = new HeaderPropagation(b3, () => {});
    ours.refresh();
    expect(ours.inject([['b3', 'old']], unsampledContext())).toEqual([['b3', traceId]]);
  });

  test.each<[string, MessageHeaders]>([
    ['an object', { Traceparent: supplied, TRACESTATE: ['a=1', 'b=2'] }],
    [
      'a Map',
      new Map([
        ['TraceParent', supplied],
        ['tracestate', 'a=1,b=2'],
        ['Tracestate', 'c=3'],
      ]),
    ],
    [
      'pairs',
      [
        [Buffer.from('Traceparent'), Buffer.from(supplied)],
        ['Tracestate', 'a=1'],
        ['Tracestate', 'b=2'],
      ],
    ],
  ])('continues a received trace whose header names have capitals, in %s', (_, given) => {
    const received = trace.getSpanContext(headers.extractInto(ROOT_CONTEXT, given));
    expect([received?.traceId, received?.traceState?.serialize()]).toEqual([traceId, 'a=1,b=2']);
  });

  test('ignores an unsampled trace in headers with capitals, so that the event still gets a trace of its own', () => {
    const given = { Traceparent: `00-${traceId}-b7ad6b7169203331-00` };
    expect(trace.getSpanContext(headers.extractInto(ROOT_CONTEXT, given))).toBeUndefined();
  });

  test('ignores an earlier sender’s headers with capitals beside a trace in lower case', () => {
    const given = { Traceparent: earlier, Tracestate: 'vendor=earlier', traceparent: supplied };
    const received = trace.getSpanContext(headers.extractInto(ROOT_CONTEXT, given));
    expect([received?.traceId, received?.traceState, conflicts]).toEqual([traceId, undefined, 0]);
  });

  test.each<MessageHeaders>([
    { Traceparent: supplied, TraceParent: earlier },
    { traceparent: [supplied, earlier], Traceparent: earlier },
  ])('continues no trace, and counts one conflict, for the contradictory headers %j', (given) => {
    expect([trace.getSpanContext(headers.extractInto(ROOT_CONTEXT, given)), conflicts]).toEqual([undefined, 1]);
  });

  test('never throws on extraction, whatever bytes the headers contain', async () => {
    await fc.assert(
      fc.property(
        fc.array(
          fc.tuple(
            fc.oneof(fc.constantFrom('traceparent', 'tracestate', 'baggage'), fc.string()),
            fc.oneof(fc.uint8Array(), fc.string(), fc.constant(null), fc.constant(supplied)),
          ),
        ),
        (given) => {
          const read = headers.extract(given);
          expect(read === null || trace.isSpanContextValid(read)).toBe(true);
        },
      ),
    );
  });
});
