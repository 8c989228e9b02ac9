import { context, SpanKind, trace } from '@opentelemetry/api';
import { errorTypeOf } from '../error-type.ts';
import { markFailed } from '../failed-span.ts';
import { own } from '../semconv.ts';
import { type ProcessSpansPorts, validSpanContext } from './process-spans.ts';

/** Runs a handler's external call in a span below its message's. A message without a span gives its calls none. */
export async function traceCall<T>(
  { providers, named, clock }: Pick<ProcessSpansPorts, 'providers' | 'named' | 'clock'>,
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
  try {
    return await context.with(trace.setSpan(parent, span), work);
  } catch (error) {
    markFailed(span, errorTypeOf(error));
    throw error;
  } finally {
    span.setAttribute(own.callRecorded, wasRecorded());
    span.end(clock.now());
  }
}
