import { context, SpanKind, trace } from '@opentelemetry/api';
import { errorTypeOf } from '../error-type.ts';
import type { Described } from '../exception-recorder.ts';
import { markFailed } from '../failed-span.ts';
import { own } from '../semconv.ts';
import type { SpanPorts } from '../span-ports.ts';
import { validSpanContext } from './process-spans.ts';
import { RunningAttempt } from './running-attempt.ts';
import { waitIn } from './waits.ts';

/** Runs a handler's external call in a span below its message's. A message without a span gives its calls none. */
export async function traceCall<T>(
  { providers, named, clock, exceptions }: SpanPorts,
  name: string,
  work: () => Promise<T>,
  wasRecorded: () => boolean,
): Promise<T> {
  const parent = context.active();
  if (validSpanContext(parent) === undefined) return work();
  const attributes = named({ [own.callName]: name });
  // Names may contain IDs after their first word, and those of spans must be few.
  const span = providers.tracer.startSpan(
    `call ${name.split(' ', 1)[0]}`,
    { kind: SpanKind.INTERNAL, startTime: clock.now(), attributes },
    parent,
  );
  let exception: Described = null;
  try {
    return await context.with(trace.setSpan(parent, span), work);
  } catch (error) {
    const wait = waitIn(error);
    if (wait === null) markFailed(span, errorTypeOf(error));
    else span.setAttributes(wait);
    if (wait === null && span.isRecording()) exception = exceptions.describe(error, RunningAttempt.current?.redact);
    throw error;
  } finally {
    span.setAttribute(own.callRecorded, wasRecorded());
    exceptions.end(span, exception);
  }
}
