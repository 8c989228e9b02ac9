import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { changedTransport } from './changed-transport.testkit.ts';
import { tapFetches } from './tap-fetches.testkit.ts';

/**
 * Where the simulated brokers use topic IDs. Kafka 2.8 has them in Metadata, unless its cluster was upgraded from an earlier protocol, and
 * Kafka 3.1 also in Fetch.
 */
export type TopicIds = 'in Fetch' | 'in Metadata' | 'nowhere';

export function withTopicIds(topicIds: TopicIds, transport: ProtocolTransport): ProtocolTransport {
  if (topicIds === 'in Fetch') return transport;
  const byName = tapFetches(transport, ({ send, options }) => send({ ...options, versions: { min: 4, max: 12 } }));
  if (topicIds === 'in Metadata') return byName;
  return changedTransport(byName, {
    metadata: async (...request) => {
      const found = await transport.metadata(...request);
      return { ...found, topics: found.topics.map((topic) => ({ ...topic, topicId: undefined })) };
    },
  });
}
