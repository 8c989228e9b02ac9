import { createConsumer } from 'sendonce/consumer';
import { createDeduplicator, type LeaseStore } from 'sendonce/consumer-dedup';
import type { ProtocolTransport } from 'sendonce/producer-core';

export function startReceipts(connect: () => ProtocolTransport, store: LeaseStore, email: (text: string) => unknown) {
  return createConsumer({
    transport: connect(),
    groupId: 'receipts',
    topics: ['payments'],
    dedup: createDeduplicator({ store, namespace: 'receipts' }),
    handle: ({ value }) => email(`You paid ${value}`),
  });
}
