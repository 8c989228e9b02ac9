import { readFileSync } from 'node:fs';
import { metrics, trace } from '@opentelemetry/api';
import type { WarningCode } from '@sendonce/foundation';

const registryKey = Symbol.for('opentelemetry.js.api.1');

interface Registry {
  readonly version?: string;
  readonly trace?: unknown;
  readonly metrics?: unknown;
}

/**
 * Two copies of the API package find each other through one registry, unless ours is newer in its minor version than the one the
 * SDK registered with: then every call of ours silently does nothing.
 */
export function sdkIsOutOfReach(): boolean {
  const registry = (globalThis as { [registryKey]?: Registry })[registryKey];
  if (registry === undefined) return false;
  if (registry.trace !== undefined) return trace.getTracerProvider() !== registry.trace;
  return registry.metrics !== undefined && metrics.getMeterProvider() !== registry.metrics;
}

let hasWarned = false;

/** Warns once per process that telemetry is being dropped, and how to fix it. */
export function warnOfApiCopies(): void {
  if (hasWarned || !sdkIsOutOfReach()) return;
  hasWarned = true;
  const registered = (globalThis as { [registryKey]?: Registry })[registryKey]?.version;
  // A tracer that requires an older version keeps its own copy, whatever `npm dedupe` does.
  const install =
    registered === undefined
      ? 'npm ls @opentelemetry/api'
      : `npm install --save-exact @opentelemetry/api@${registered}`;
  process.emitWarning(
    `The OpenTelemetry SDK registered with @opentelemetry/api ${registered ?? 'unknown'}, and @sendonce/otel uses another copy, ${ownApiVersion()}, which can't ` +
      `reach it, so sendonce’s spans and metrics are dropped. Install one copy for both: ${install}, then npm dedupe.`,
    { type: 'SendonceWarning', code: 'SENDONCE_OTEL_API_COPIES' satisfies WarningCode },
  );
}

/** For the message alone. The API does not export its version, and neither its manifest. */
function ownApiVersion(): string {
  try {
    const [folder] = import.meta.resolve('@opentelemetry/api').split(/(?<=\/node_modules\/@opentelemetry\/api\/)/);
    const manifest: unknown = JSON.parse(readFileSync(new URL('package.json', folder), 'utf8'));
    return String((manifest as { version?: unknown }).version);
  } catch {
    return 'of unknown version';
  }
}
