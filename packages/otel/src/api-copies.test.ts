// Own process: the warning is given once in a process.
import { TracerProvider } from '@opentelemetry/sdk-trace';
import * as older from 'opentelemetry-api-1-9';
import { expect, test } from 'vitest';
import { sdkIsOutOfReach } from './api-copies.ts';
import { createTelemetry } from './telemetry.ts';

test('an SDK registered through an older copy of @opentelemetry/api causes one warning, with both versions and the fix', async () => {
  const warnings: Error[] = [];
  process.on('warning', (warning) => warnings.push(warning));
  createTelemetry();
  expect(sdkIsOutOfReach()).toBe(false);

  older.trace.setGlobalTracerProvider(new TracerProvider());
  expect(sdkIsOutOfReach()).toBe(true);
  const telemetry = createTelemetry();
  createTelemetry();
  telemetry.producerHooks.onProducerStarted!({
    clientId: 'payments',
    guarantees: {} as never,
    stats: () => expect.unreachable(),
  });
  await new Promise((resolve) => setImmediate(resolve));
  expect(warnings).toHaveLength(1);
  expect(warnings[0]!.message).toMatch(
    /api 1\.9\.1, .* copy, 1\.10\.\d+.*npm install --save-exact @opentelemetry\/api@1\.9\.1, then npm dedupe/s,
  );
});
