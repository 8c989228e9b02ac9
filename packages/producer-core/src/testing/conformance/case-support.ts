import assert from 'node:assert/strict';
import { TransportError } from '@sendonce/foundation';
import type {
  PartitionResult,
  ProduceRequest,
  ProducerIdentity,
  ProtocolTransport,
  Transport,
} from '@sendonce/kafka-protocol/transport';
import type { ConformanceCapability, ConformanceCase, ConformanceEnvironment } from './environment.ts';
import { encodeRawBatch } from './raw-batch.ts';

/** Long enough that it only passes when something hangs. */
export const longTimeoutMs = 20_000;

export function defineCase(
  rules: readonly string[],
  sentence: string,
  needs: readonly ConformanceCapability[],
  run: (environment: ConformanceEnvironment) => Promise<void>,
): ConformanceCase {
  return {
    name: `${rules.join(', ')}: ${sentence}`,
    rules,
    needs,
    run: async (environment) => {
      try {
        await run(environment);
      } finally {
        environment.faults.clear();
      }
    },
  };
}

/** A case on one connected transport, which is closed afterwards. */
export function defineTransportCase(
  rules: readonly string[],
  sentence: string,
  needs: readonly ConformanceCapability[],
  run: (transport: ProtocolTransport, environment: ConformanceEnvironment) => Promise<void>,
): ConformanceCase {
  return defineCase(rules, sentence, needs, async (environment) => {
    // Cases that call `request` are wrapped in `unlessProducerOnly`.
    const transport = environment.createTransport() as ProtocolTransport;
    try {
      await transport.connect();
      await run(transport, environment);
    } finally {
      environment.faults.clear();
      await transport.close();
    }
  });
}

/** A case on one connected transport, with a {@link RawProducer} for a new topic. */
export function defineRawCase(
  rules: readonly string[],
  sentence: string,
  needs: readonly ConformanceCapability[],
  run: (parts: {
    producer: RawProducer;
    transport: ProtocolTransport;
    environment: ConformanceEnvironment;
  }) => Promise<void>,
): ConformanceCase {
  return defineTransportCase(rules, sentence, needs, async (transport, environment) =>
    run({ producer: await RawProducer.create(environment, transport), transport, environment }),
  );
}

export const hasRequest = (transport: Transport): transport is ProtocolTransport => 'request' in transport;

/** `request` is optional for a transport that only serves producers without transactions. */
export function unlessProducerOnly(conformanceCase: ConformanceCase): ConformanceCase {
  return {
    ...conformanceCase,
    run: async (environment) => {
      const probe = environment.createTransport();
      await probe.close();
      if (hasRequest(probe)) await conformanceCase.run(environment);
    },
  };
}

export function delay(environment: ConformanceEnvironment, delayMs: number): Promise<void> {
  return new Promise((resolve) => environment.runtime.schedule(delayMs, resolve));
}

/** Asks again and again until `check` holds; fails after `withinMs`. */
export async function eventually(
  environment: ConformanceEnvironment,
  what: string,
  check: () => boolean | Promise<boolean>,
  withinMs = longTimeoutMs,
): Promise<void> {
  const giveUpAtMs = environment.runtime.monotonicMs() + withinMs;
  while (!(await check())) {
    assert.ok(environment.runtime.monotonicMs() < giveUpAtMs, `not within ${withinMs} ms: ${what}`);
    await delay(environment, 20);
  }
}

/** Awaits a rejection with an error of this class, and returns that. */
export async function rejectsAs<E>(
  errorClass: new (...args: never) => E,
  promise: Promise<unknown>,
  what: string,
): Promise<E> {
  const error = await promise.then(
    () => assert.fail(`${what}: should reject, but resolved`),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof errorClass, `${what}: should reject with a ${errorClass.name}, not ${String(error)}`);
  return error;
}

export async function rejectsAsTransportError(promise: Promise<unknown>, what: string): Promise<TransportError> {
  const error = await rejectsAs(TransportError, promise, what);
  assert.ok(error.sent === 'no' || error.sent === 'maybe', `${what}: says whether it was sent`);
  return error;
}

export async function leaderOf(transport: Transport, topic: string, partition: number): Promise<number> {
  const metadata = await transport.metadata([topic]);
  const leader = metadata.topics[0]?.partitions.find((entry) => entry.partition === partition)?.leader;
  assert.ok(leader !== undefined && leader >= 0, `${topic}-${partition} has a leader`);
  return leader;
}

/** Numbers and sends batches of one producer id to a topic's first partition, as a case directs. */
export class RawProducer {
  readonly transport: Transport;
  readonly topic: string;
  readonly partition = 0;
  readonly identity: ProducerIdentity;
  readonly brokerId: number;
  readonly #environment: ConformanceEnvironment;

  private constructor(
    environment: ConformanceEnvironment,
    transport: Transport,
    topic: string,
    identity: ProducerIdentity,
    brokerId: number,
  ) {
    this.#environment = environment;
    this.transport = transport;
    this.topic = topic;
    this.identity = identity;
    this.brokerId = brokerId;
  }

  static async create(environment: ConformanceEnvironment, transport: Transport, topic?: string): Promise<RawProducer> {
    const name = topic ?? (await environment.createTopic({ partitions: 1 }));
    const brokerId = await leaderOf(transport, name, 0);
    return new RawProducer(environment, transport, name, await transport.initProducerId(), brokerId);
  }

  batch(baseSequence: number, values: readonly (string | Uint8Array)[], epoch = this.identity.epoch): Buffer {
    return encodeRawBatch({
      producerId: this.identity.producerId,
      epoch,
      baseSequence,
      values,
      timestampMs: this.#environment.runtime.wallClockMs(),
    });
  }

  request(batch: Uint8Array, options: Partial<Pick<ProduceRequest, 'acks' | 'timeoutMs'>> = {}): ProduceRequest {
    return {
      acks: 'all',
      timeoutMs: longTimeoutMs,
      ...options,
      partitions: [{ topic: this.topic, partition: this.partition, batch }],
    };
  }

  /** Sends one batch, and returns the response for it. */
  async send(
    batch: Uint8Array,
    options: Partial<Pick<ProduceRequest, 'acks' | 'timeoutMs'>> = {},
  ): Promise<PartitionResult> {
    const results = await this.transport.produce(this.brokerId, this.request(batch, options));
    assert.equal(results.length, 1, 'one result for one partition');
    const result = results[0]!;
    assert.equal(result.topic, this.topic, "the result's topic is the request's");
    assert.equal(result.partition, this.partition, "the result's partition is the request's");
    assert.equal(typeof result.baseOffset, 'bigint', 'offsets are bigints');
    assert.equal(typeof result.logStartOffset, 'bigint', 'offsets are bigints');
    return result;
  }

  async values(): Promise<string[]> {
    return readValues(this.#environment, this.topic, this.partition);
  }
}

export async function readValues(
  environment: ConformanceEnvironment,
  topic: string,
  partition: number,
): Promise<string[]> {
  const records = await environment.readPartition(topic, partition);
  return records.map(({ value }) => (value === null ? 'null' : Buffer.from(value).toString()));
}
