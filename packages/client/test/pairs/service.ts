/** Starts one instance of a service with the options of a row. */
import { type ConsumerEvent, retryThenDeadLetter } from '@sendonce/consumer';
import type { LogEntry } from '@sendonce/foundation';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { type Client, type ClientOptions, type ConsumeOptions, type Consumer, createClient } from '../../src/index.ts';
import { hasOutbox, hasStore, isTyped, type Row } from './dimensions.ts';
import { attempts, retryDelaysMs } from './events.ts';
import { dedupRulesOf, definitionOf, fields } from './formats.ts';
import { handlerOf } from './handler.ts';
import type { World } from './world.ts';

export interface Instance {
  readonly sendonce: Client;
  readonly consumer: Consumer;
}

/** The client and its options have the types of one with Postgres and untyped topics, so that one handler serves every row. */
type Options = ConsumeOptions<unknown>;

/** Only the hanging event should reach this limit, even on a busy machine. */
const maxTransactionMs = 10_000;
const redact = (text: string): string => text.replaceAll('secret', '[redacted]');

function subscriptionOf(row: Row, { topics, pattern }: World): object {
  const definitions = isTyped(row) ? topics.map((topic) => definitionOf(row, topic)) : null;
  const decode = row.format === 'decode' ? fields.nullable() : undefined;
  if (row.topics === 'pattern') return { topics: [pattern], decode: definitions?.[0] ?? decode };
  return { topics: definitions ?? topics, decode };
}

function deliveryOf(row: Row, handle: ReturnType<typeof handlerOf>): Partial<Options> {
  const handleBatch: Options['handleBatch'] = async (messages, context) => {
    for (const message of messages) {
      await handle(message, context);
      await context.markDone(message);
    }
  };
  return {
    single: { handle },
    concurrent: { handle, concurrency: 4 },
    shared: { handle, messagesPerTransaction: 10 },
    batch: { handleBatch, maxBatchMessages: 10 },
  }[row.delivery];
}

function failureOptionsOf(row: Row, { deadLetterTopic }: World, { producer }: Client): Partial<Options> {
  return {
    attempts: { deadLetterTopic, attempts, redact },
    retryTopics: { deadLetterTopic, retryDelaysMs, redact },
    holdKeys: { deadLetterTopic, holdKeys: true, redact },
    policy: { onFailure: retryThenDeadLetter({ producer, topic: deadLetterTopic, attempts, redact }) },
    forever: { redact },
  }[row.failure];
}

function dedupOf(row: Row, { memoryStore }: World): object | false | undefined {
  if (!hasStore(row)) return row.store === 'off' ? false : undefined;
  return {
    retentionMs: 3_600_000,
    ...(row.rulesIn === 'consume' && dedupRulesOf(row)),
    ...(row.store === 'memory' && { store: memoryStore }),
  };
}

function noteHookEvent(event: ConsumerEvent, { seen, assignments }: World): void {
  const nameOf = ({ topic, partition }: { topic: unknown; partition: unknown }) => `${topic}-${partition}`;
  seen.hooks.push(event.type);
  if (event.type === 'partitions-assigned') assignments.push(...event.partitions.map(nameOf));
  if (event.type !== 'message-duplicate') return;
  seen.duplicates.push({
    position: `${nameOf(event)}@${event.offset}`,
    firstPosition: `${nameOf(event.first)}@${event.first.offset}`,
    assignment: assignments.filter((each) => each === nameOf(event)).length,
  });
}

/** Adds whatever it opens to `resources`, so that a failed story leaves nothing running beside the others. */
export async function startInstance(
  row: Row,
  world: World,
  name: string,
  resources: AsyncDisposableStack,
): Promise<Instance> {
  const pool = resources.adopt(new Pool({ connectionString: world.postgresUrl, max: 5 }), (each) => each.end());
  const connectRedis = () => resources.adopt(new Redis(world.redisUrl), (each) => each.disconnect());
  const sendonce: Client = await createClient({
    kafka: world.kafka,
    logger: ({ level, code, message }: LogEntry) => void world.seen.logs.push({ level, code, message }),
    ...(hasOutbox(row) && { postgres: pool, schema: world.schema }),
    ...(row.store === 'redis' && { redis: connectRedis() }),
    ...(row.telemetry && { telemetry: world.telemetry }),
    ...(row.write === 'autosave' && { autosave: true }),
    ...(row.session === 'timeout' && { maxTransactionMs }),
    ...(row.session === 'serializable' && { store: { isolationLevel: 'serializable' } }),
    ...(row.session === 'rerun' && { rerunHandlers: true }),
  } as object as ClientOptions<Pool, undefined>);
  resources.use(sendonce);
  const consumer = await sendonce.consume({
    groupId: world.groupId,
    ...subscriptionOf(row, world),
    ...deliveryOf(row, handlerOf(row, world, sendonce, pool)),
    ...failureOptionsOf(row, world, sendonce),
    dedup: dedupOf(row, world),
    groupProtocol: row.protocol,
    heartbeatIntervalMs: 500,
    from: row.from === 'date' ? world.startedAt : row.from,
    ...(row.others === 'skippedType' && { unknownTypes: 'skip' }),
    ...(row.isStatic && { groupInstanceId: name }),
    ...(row.limitsHandlers && { maxConcurrentHandlers: 2 }),
    hooks: { onEvent: (event) => noteHookEvent(event, world) },
  } as Options);
  return { sendonce, consumer };
}
