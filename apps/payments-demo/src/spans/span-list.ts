import type { ReadableSpan, SpanProcessor } from '@opentelemetry/sdk-trace';

/** Keeps every span that ends. */
export class SpanList implements SpanProcessor {
  readonly spans: ReadableSpan[] = [];

  onStart(): void {}

  onEnd(span: ReadableSpan): void {
    this.spans.push(span);
  }

  async forceFlush(): Promise<void> {}
  async shutdown(): Promise<void> {}
}
