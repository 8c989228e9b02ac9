import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { createTelemetry } from '@sendonce/otel';
import { Producer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import { SendonceModule, SendonceStrategy } from './index.ts';
import { controller, serve } from './nest.testkit.ts';

test('an enabled telemetry traces the module’s producer and the strategy’s handlers', async () => {
  const exporter = new InMemorySpanExporter();
  const tracerProvider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  const telemetry = createTelemetry({ tracerProvider });
  telemetry.enable();
  onTestFinished(telemetry.disable);
  const cluster = createMemoryCluster({ topics: { orders: {} } });
  const imports = [SendonceModule.forRoot({ transport: cluster.transport() })];
  const strategy = new SendonceStrategy({ transport: cluster.transport(), groupId: 'shop', commitIntervalMs: 1 });
  const app = await serve({ imports, controllers: [controller(() => {})] }, strategy);
  await app.listen();

  await app.get(Producer).send({ topic: 'orders', value: 'order-1' });
  await cluster.untilConsumed('shop');
  const names = exporter.getFinishedSpans().map(({ name }) => name);
  expect(names.filter((name) => /^(send|process) /.test(name)).sort()).toEqual(['process orders', 'send orders']);
});
