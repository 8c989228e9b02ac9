import type { NameAttributes } from './attributes.ts';
import type { Clock } from './clock.ts';
import type { ExceptionRecorder } from './exception-recorder.ts';
import type { ResolvedTelemetryOptions } from './options.ts';
import type { HeaderPropagation } from './propagation.ts';
import type { ProviderLookup } from './providers.ts';

/** What all parts of a telemetry that start spans share. */
export interface SpanPorts {
  readonly providers: ProviderLookup;
  readonly propagation: HeaderPropagation;
  readonly options: ResolvedTelemetryOptions;
  readonly named: NameAttributes;
  readonly clock: Clock;
  readonly exceptions: ExceptionRecorder;
}
