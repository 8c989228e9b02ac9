import { modelledKafkaVersion, startKafka } from '@sendonce/test-services';
import { beforeAll, expect, it } from 'vitest';
import type { InvalidRequest } from './invalid-request.testkit.ts';
import { invalidRequests, type Responses, responsesOf, responsesOfMemory } from './responses.testkit.ts';

// Where the test broker differs from Kafka:
// - Configs of groups, client metrics and broker loggers: Returns INVALID_REQUEST, naming the resource type.
// - Creating or growing `__consumer_offsets` or `__transaction_state`: Returns INVALID_REQUEST.
// - More than 10,000 partitions in the cluster: Returns INVALID_PARTITIONS.
// - An invalid subscription regex: Omits the parser's explanation from the message.
// - Produce with null records, AlterConfigs with a repeated resource: Returns an error, where Kafka never responds.

let ofKafka: Map<InvalidRequest, Responses>;
let ofMemory: Map<InvalidRequest, Responses>;

beforeAll(async () => {
  // The fixture's member sends no heartbeats, and on a busy machine the requests outlast the default session.
  const sessionTimeoutMs = 600_000;
  const config = {
    'group.consumer.session.timeout.ms': sessionTimeoutMs,
    'group.consumer.max.session.timeout.ms': sessionTimeoutMs,
  };
  await using kafka = await startKafka({ version: modelledKafkaVersion, config });
  [ofKafka, ofMemory] = await Promise.all([responsesOf(kafka.bootstrap[0]!), responsesOfMemory()]);
}, 600_000);

it.each(invalidRequests)('responds as Kafka 4.1 does to $api.name with $name', (request) => {
  expect(ofKafka.get(request)).not.toEqual({});
  expect(ofMemory.get(request)).toEqual(ofKafka.get(request));
});
