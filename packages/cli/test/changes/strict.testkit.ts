/** The set-ups with which the tests turn `strict` on and off. Their handler charges an order, publishes its shipment, and may then fail. */
import { defineTopic, outside, UnprocessableError } from '@sendonce/client';
import { expect } from 'vitest';
import { z } from 'zod';
import { type Context, type Job, type Message, openRedis, type Service, until } from './service.testkit.ts';

export interface Setup {
  readonly store: 'Postgres' | 'Redis' | 'no store';
  /** The field that the topic definition's `dedup.key` names. Every order has `id`, and none has `paymentId`. */
  readonly field?: 'id' | 'paymentId';
  readonly hasTraceHeader?: boolean;
  /** Whether the shipment is published outside the handler's transaction. */
  readonly isOutside?: boolean;
  /** The options of `consume` that say where a failed order waits. By default that is a retry topic. */
  readonly waiting?: Job;
}

export const waitingPlaces = {
  'retried in place': { retryDelaysMs: undefined, deadLetterTopic: undefined },
  'under a held key': { retryDelaysMs: undefined, deadLetterTopic: undefined, holdKeys: true },
  'among the dead letters': { retryDelaysMs: undefined },
};

const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';

export async function shipping(service: Service, { store, field, hasTraceHeader, isOutside, waiting }: Setup) {
  const shipments = await service.newTopic('shipments');
  const stores = store !== 'Postgres' && {
    postgres: undefined,
    redis: store === 'Redis' ? await openRedis() : undefined,
  };
  const decode = defineTopic(service.orders, {
    key: ({ key }) => key,
    events: { placed: z.looseObject({ key: z.string() }) },
    ...(field && { dedup: { key: { jsonPointer: `/${field}` } } }),
  });
  const isDeadLettered = waiting === waitingPlaces['among the dead letters'];

  async function handle(message: Message, { call, publish, client }: Context): Promise<void> {
    const { id, isLate } = message.value;
    await service.charge('invoice', id, call);
    const shipment = { topic: shipments, value: id, headers: hasTraceHeader ? { traceparent } : {} };
    await (isOutside ? outside(() => service.shop.publish(shipment, { message })) : publish(shipment));
    if (isDeadLettered && isLate && service.isFailing) throw new UnprocessableError('Refused.');
    service.failOnce(message);
    await service.write('invoice', id, client);
  }

  return {
    /** Returns a release that handles the orders that `isDue` selects. */
    release: (strict: boolean, isDue = (_: Message) => true): Job => ({
      ...waiting,
      client: { ...stores, strict },
      decode,
      handle: (message: Message, context: Context) => (isDue(message) ? handle(message, context) : undefined),
    }),

    /** Adds the shipments to the service's count, as a consumer that deduplicates would see them. */
    async count() {
      await until(async () => expect((await service.count()).lost).toBe(0));
      await service.shop.relay!.flush();
      const records = await service.recordsIn(shipments);
      const shipped = new Map(records.map(({ headers, value }) => [String(headers['idempotency-key']), String(value)]));
      const orders = new Set(shipped.values()).size;
      const unpublished = service.placed.length - orders;
      return { ...(await service.count()), unpublished, publishedTwice: shipped.size - orders };
    },
  };
}
