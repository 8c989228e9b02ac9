import { SpanStatusCode } from '@opentelemetry/api';
import { hrTimeDuration, hrTimeToMilliseconds } from '@opentelemetry/core';
import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import type { WaterfallRow } from '../narration/script.ts';

/** Returns a row for `root` and for each of its descendants among `spans`. Siblings are in the order of their start. */
export function waterfallRows(root: ReadableSpan, spans: readonly ReadableSpan[]): WaterfallRow[] {
  const startMsOf = ({ startTime }: ReadableSpan): number =>
    hrTimeToMilliseconds(hrTimeDuration(root.startTime, startTime));
  const rowsFrom = (span: ReadableSpan, depth: number): WaterfallRow[] => [
    {
      name: span.name,
      depth,
      startMs: startMsOf(span),
      durationMs: hrTimeToMilliseconds(span.duration),
      hasFailed: span.status.code === SpanStatusCode.ERROR,
      note: noteOf(span),
    },
    ...spans
      .filter(({ parentSpanContext }) => parentSpanContext?.spanId === span.spanContext().spanId)
      .sort((one, other) => startMsOf(one) - startMsOf(other))
      .flatMap((child) => rowsFrom(child, depth + 1)),
  ];
  return rowsFrom(root, 0);
}

function noteOf({ name, attributes, status }: ReadableSpan): string {
  if (status.code === SpanStatusCode.ERROR) return `failed: ${attributes['error.type']}`;
  if (name.startsWith('process ')) return 'the handler';
  if (name.startsWith('produce ')) return 'its batch';
  if (name.startsWith('attempt ')) return Number(attributes['sendonce.attempt']) > 1 ? 'the retry' : 'the request';
  return `sendonce.retried=${attributes['sendonce.retried']}`;
}
