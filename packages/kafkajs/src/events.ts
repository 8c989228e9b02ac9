import type { RequestEvent } from '@sendonce/transport-kafka';
import type { Logger, Producer } from 'kafkajs-original';
import { nonRetriable } from './errors.ts';
import { Emitter, events } from './original.ts';

/** kafkajs's instrumentation events of one producer. */
export class ProducerEvents extends Emitter {
  readonly #clientId: string | undefined;
  readonly #logger: Logger;

  constructor(clientId: string | undefined, logger: Logger) {
    super();
    this.#clientId = clientId;
    this.#logger = logger;
  }

  readonly on = ((eventName: string, listener: (event: unknown) => unknown) => {
    if (!Object.values<string>(events).includes(eventName)) {
      const names = Object.keys(events).map((key) => `producer.events.${key}`);
      throw nonRetriable(`Event name should be one of ${names.join(', ')}`);
    }
    return this.addListener(eventName, async (event) => {
      try {
        await listener(event);
      } catch (error) {
        const { message, stack } = Object(error) as Error;
        this.#logger.error(`Failed to execute listener: ${message}`, { eventName, stack });
      }
    });
  }) as Producer['on'];

  readonly onRequest = (event: RequestEvent): void => {
    const source = { broker: event.address, clientId: this.#clientId };
    if (event.kind === 'queue-size') {
      this.emit(events.REQUEST_QUEUE_SIZE, { ...source, queueSize: event.queueSize });
      return;
    }
    const { apiKey, apiName, apiVersion, correlationId } = event;
    const [duration, pendingDuration] = [Math.round(event.durationMs), Math.round(event.queuedMs)];
    const sentAt = Date.now() - duration;
    const times = { createdAt: sentAt - pendingDuration, sentAt, pendingDuration };
    const request = { ...source, apiKey, apiName, apiVersion, correlationId, ...times };
    if (event.kind === 'timed-out') this.emit(events.REQUEST_TIMEOUT, request);
    else this.emit(events.REQUEST, { ...request, duration, size: event.responseBytes });
  };
}
