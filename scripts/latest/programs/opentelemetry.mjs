import assert from 'node:assert/strict';
import { trace } from '@opentelemetry/api';
import { joined } from 'sendonce';
import { createTelemetry } from 'sendonce/otel';
import { expectOneEffect, insert, pool } from './one-effect.mjs';

// The provider only notes the names of spans. That is enough to show that sendonce reaches it through this version of the API.
const names = [];
const startSpan = (name) => {
  names.push(name);
  return trace.wrapSpanContext({ traceId: '1'.repeat(32), spanId: '1'.repeat(16), traceFlags: 1 });
};
trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) });
const db = joined(pool);
await expectOneEffect(
  async (id, publish) => {
    assert.ok(names.includes('process orders'), `The handler has no span, only: ${names}`);
    await db.query(insert, [id]);
    await publish();
  },
  { telemetry: createTelemetry() },
);
