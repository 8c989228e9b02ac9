import { context, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import { AlwaysOffSampler, ParentBasedSampler, type Sampler } from '@opentelemetry/sdk-trace';
import { createProducer, type Transaction, type TransactionalProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { TelemetryOptions } from '../options.ts';
import { hasFailed, inSpan, isChildOf, linksTo, observed, unsampledContext } from '../testkit/observed.testkit.ts';

// The rate limit on measurements is lifted, since how many it drops would depend on the machine's speed.
vi.mock('../measured-per-second.ts', () => ({ measuredPerSecond: Number.MAX_SAFE_INTEGER }));

const payment = { topic: 'payments', key: 'account-7', value: '20.00 EUR' };

/** A transactional producer with telemetry, connected to a memory cluster, on virtual time. */
async function bench(options: TelemetryOptions = {}, sampler?: Sampler) {
  // Virtual time passes instantly, so `observed` lifts the rate limit on root spans.
  const all = observed(options, sampler);
  const runtime = createSimulatedRuntime({ seed: 11 });
  const cluster = createMemoryCluster({ runtime, topics: { payments: {} }, latencyMs: 5 });
  const producer: TransactionalProducer = await runtime.runUntilSettled(
    createProducer({
      transport: cluster.transport(),
      runtime,
      clientId: 'billing',
      transactionalId: 'billing-1',
      logger: { info: () => {}, warn: () => {} },
      hooks: all.telemetry.producerHooks,
    }),
  );
  onTestFinished(async () => {
    await runtime.runUntilSettled(producer.close({ timeoutMs: 0 }));
  });
  const run = <T>(work: (tx: Transaction) => Promise<T>): Promise<T> =>
    runtime.runUntilSettled(producer.transaction(work));
  return { ...all, runtime, cluster, producer, run };
}

describe('spans of transactions', () => {
  test('a transaction’s span is a child of its caller’s span, and the parent of its send spans', async () => {
    const { run, spans, tracerProvider, telemetry } = await bench();
    await inSpan(tracerProvider, 'POST /bill', () => run((tx) => Promise.all([tx.send(payment), tx.send(payment)])));
    const transaction = spans.one('transaction');
    expect(isChildOf(transaction, spans.one('POST /bill'))).toBe(true);
    expect(spans.named('send payments').map((send) => isChildOf(send, transaction))).toEqual([true, true]);
    expect(hasFailed(transaction)).toBe(false);
    expect(transaction.attributes).toEqual({
      'messaging.system.name': 'kafka',
      'messaging.system': 'kafka',
      'messaging.operation.name': 'transaction',
      'messaging.client.id': 'billing',
      'sendonce.transactional_id': 'billing-1',
      'sendonce.transaction.outcome': 'committed',
    });
    expect(spans.ended.at(-1)).toBe(transaction);
    expect(telemetry.openSpans).toBe(0);
  });

  test('a send inside an application span is a child of that span, and links to the transaction’s span', async () => {
    const { run, spans, tracerProvider } = await bench();
    await inSpan(tracerProvider, 'POST /bill', () =>
      run((tx) => inSpan(tracerProvider, 'write invoice', () => tx.send(payment))),
    );
    const send = spans.one('send payments');
    expect(isChildOf(send, spans.one('write invoice'))).toBe(true);
    expect(linksTo(send, spans.one('transaction'))).toBe(true);
    expect(send.links[0]!.attributes).toEqual({ 'sendonce.link': 'transaction' });
  });

  test('when a transaction is started with begin(), its span is the parent of its send spans, even if no span is active when send() is called', async () => {
    const { producer, runtime, spans, tracerProvider } = await bench();
    const tx = await inSpan(tracerProvider, 'POST /bill', () => producer.begin());
    await context.with(ROOT_CONTEXT, () => runtime.runUntilSettled(tx.send(payment)));
    await runtime.runUntilSettled(tx.commit());
    expect(isChildOf(spans.one('send payments'), spans.one('transaction'))).toBe(true);
  });

  test('each transaction outside any trace starts a trace of its own, which contains its sends', async () => {
    const { run, spans } = await bench();
    for (let index = 0; index < 2; index++) await run((tx) => tx.send(payment));
    const transactions = spans.named('transaction');
    expect(transactions.map(({ parentSpanContext }) => parentSpanContext)).toEqual([undefined, undefined]);
    expect(spans.named('send payments').map((send, index) => isChildOf(send, transactions[index]!))).toEqual([
      true,
      true,
    ]);
  });

  test('an aborted transaction’s span has an error status and the error’s type, but not the error’s message', async () => {
    const { run, spans } = await bench();
    const failing = run(async (tx) => {
      await tx.send(payment);
      throw new TypeError('no such account');
    });
    await expect(failing).rejects.toThrow('no such account');
    const transaction = spans.one('transaction');
    expect(hasFailed(transaction)).toBe(true);
    expect(transaction.attributes).toMatchObject({
      'sendonce.transaction.outcome': 'aborted',
      'error.type': 'TypeError',
    });
    expect(JSON.stringify([transaction.attributes, transaction.status])).not.toContain('account');
    expect(hasFailed(spans.one('send payments'))).toBe(false);
  });

  test('with rootSpansPerSecond: 0, a transaction that runs outside a sampled trace gets no span', async () => {
    const { run, spans, telemetry } = await bench({ rootSpansPerSecond: 0 });
    await context.with(unsampledContext(), () => run((tx) => tx.send(payment)));
    await run((tx) => tx.send(payment));
    expect(spans.names().filter((name) => name !== 'init_producer_id')).toEqual([]);
    expect(telemetry.openSpans).toBe(0);
  });

  test('when the sampler drops a transaction’s span, its sends get no spans either', async () => {
    const requested: string[] = [];
    const off = new AlwaysOffSampler();
    const root = {
      shouldSample: (_context: unknown, _traceId: string, name: string) => {
        requested.push(name);
        return off.shouldSample();
      },
      toString: () => 'noting',
    };
    const { run, spans } = await bench({}, new ParentBasedSampler({ root }));
    await run((tx) => tx.send(payment));
    expect(requested.filter((name) => name !== 'init_producer_id')).toEqual(['transaction']);
    expect(spans.ended).toEqual([]);
  });

  test('no span stays open when the producer closes or telemetry is disabled during a transaction', async () => {
    const { producer, runtime, spans, telemetry } = await bench();
    const tx = await producer.begin();
    await runtime.runUntilSettled(tx.send(payment));
    expect(telemetry.openSpans).toBe(1);
    telemetry.disable();
    expect(telemetry.openSpans).toBe(0);
    telemetry.enable();
    await runtime.runUntilSettled(tx.commit());
    await producer.begin();
    await runtime.runUntilSettled(producer.close({ timeoutMs: 0 }));
    expect(telemetry.openSpans).toBe(0);
    expect(spans.named('transaction')).toHaveLength(2);
    expect(spans.ended).toHaveLength(spans.started);
    expect(producer.stats().hookFailures).toBe(0);
  });

  test('an active span with an invalid context is ignored, so sends are still children of the transaction’s span', async () => {
    const { run, spans } = await bench();
    const none = trace.wrapSpanContext({ traceId: '0'.repeat(32), spanId: '0'.repeat(16), traceFlags: 0 });
    await context.with(trace.setSpan(ROOT_CONTEXT, none), () => run((tx) => tx.send(payment)));
    expect(isChildOf(spans.one('send payments'), spans.one('transaction'))).toBe(true);
  });
});

describe('metrics of transactions', () => {
  test('each transaction is counted once, by its outcome and error type', async () => {
    const { collect, run } = await bench();
    for (let index = 0; index < 3; index++) await run((tx) => tx.send(payment));
    await expect(run(() => Promise.reject(new TypeError('no such account')))).rejects.toThrow();
    const { points } = await collect();
    expect(points('sendonce.producer.transactions').map(({ attributes, value }) => [attributes, value])).toEqual([
      [{ 'sendonce.transaction.outcome': 'committed' }, 3],
      [{ 'sendonce.transaction.outcome': 'aborted', 'error.type': 'TypeError' }, 1],
    ]);
  });

  test('when a transaction takes two seconds on the producer’s injected clock, the duration histogram records two seconds', async () => {
    const { collect, run, runtime } = await bench();
    await run(() => new Promise<void>((resolve) => void runtime.schedule(2_000, resolve)));
    expect((await collect()).points('sendonce.producer.transaction.duration')).toMatchObject([
      { attributes: { 'sendonce.transaction.outcome': 'committed' }, value: { count: 1, sum: 2 } },
    ]);
  });
});
