import { Logger } from '@nestjs/common';
import { KafkaHeaders, type Serializer } from '@nestjs/microservices';
import type { ConsumerMessage } from '@sendonce/consumer';
import { platformRuntime, reasonOf, within } from '@sendonce/foundation';
import type { Producer } from '@sendonce/producer-core';

/** Where the caller waits for replies. */
export interface ReplyAddress {
  readonly correlationId: Buffer;
  readonly topic: string;
  readonly partition: number | undefined;
}

/** A serialized value, with its bytes in base64. `keepResult` stores it as JSON, so later releases must read this form. */
export interface Response {
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [name: string, value: string | null])[];
}

/** The remaining responses to a request, and the error that ends it, if any. */
export interface Ending {
  readonly responses: readonly (Response | Promise<Response>)[];
  readonly error?: unknown;
}

/** What Nest sends for an exception whose text the caller must not see. */
export const internalError = { status: 'error', message: 'Internal server error' } as const;

/** Since Nest 12, it marks a record that only completes the stream. */
const noResponseHeader = 'kafka_nest-no-response';
/** A handler that returns the message it received must not pass these on. */
const protocolHeaders: readonly string[] = [
  KafkaHeaders.CORRELATION_ID,
  KafkaHeaders.REPLY_TOPIC,
  KafkaHeaders.REPLY_PARTITION,
  KafkaHeaders.NEST_ERR,
  KafkaHeaders.NEST_IS_DISPOSED,
  noResponseHeader,
];
const emptyResponse: Response = { key: null, value: null, headers: [] };
/** An unavailable reply topic delays shutdown by at most this. */
const drainMs = 5_000;

/** `null` for a message that expects no reply. */
export function replyAddressOf({ headers }: ConsumerMessage<unknown>): ReplyAddress | null {
  const correlationId = headers.get(KafkaHeaders.CORRELATION_ID);
  const topic = headers.get(KafkaHeaders.REPLY_TOPIC)?.toString();
  const partition = headers.get(KafkaHeaders.REPLY_PARTITION)?.toString();
  if (!correlationId?.length || !topic) return null;
  return { correlationId, topic, partition: partition ? Number(partition) : undefined };
}

/**
 * Sends replies in the background, as Nest's transport does: a caller's missing topic must neither block the partition nor repeat the
 * handler.
 */
export class Replies {
  readonly #producer: Pick<Producer, 'send'>;
  readonly #serializer: Serializer;
  readonly #logger = new Logger('SendonceStrategy');
  /** The last write of each request. It resolves with false once one has failed. */
  readonly #writes = new Map<ReplyAddress, Promise<boolean>>();

  constructor(producer: Pick<Producer, 'send'>, serializer: Serializer) {
    this.#producer = producer;
    this.#serializer = serializer;
  }

  serialize(given: unknown): Promise<Response> {
    const serializing = responseOf(given, this.#serializer);
    // It is awaited only after the earlier responses.
    serializing.catch(() => {});
    return serializing;
  }

  /** Sends a value of a stream that continues. */
  next(to: ReplyAddress, response: Response | Promise<Response>): void {
    this.#queue(to, async () => this.#send(to, await response, []));
  }

  /** Ends the stream with its last value if possible, since callers before Nest 12 take a separate record for a `null`. */
  end(to: ReplyAddress, { responses, error }: Ending): void {
    const last = error === undefined ? responses.at(-1) : undefined;
    for (const response of last === undefined ? responses : responses.slice(0, -1)) this.next(to, response);
    this.#queue(to, async () => {
      if (error !== undefined) return this.#sendError(to, error);
      const flags = [KafkaHeaders.NEST_IS_DISPOSED, ...(last === undefined ? [noResponseHeader] : [])];
      return this.#send(to, (await last) ?? emptyResponse, flags.map(flag));
    });
    this.forget(to);
  }

  /** For a stream to which nothing more is added. */
  forget(to: ReplyAddress): void {
    const last = this.#writes.get(to);
    void last?.then(() => this.#writes.get(to) === last && this.#writes.delete(to));
  }

  async drain(): Promise<void> {
    await within(drainMs, Promise.all(this.#writes.values()), platformRuntime);
  }

  /** After a failed write the caller gets an error, and not a stream with a gap. */
  #queue(to: ReplyAddress, write: () => Promise<unknown>): void {
    const earlier = this.#writes.get(to);
    const queued = async (): Promise<boolean> => {
      if ((await earlier) === false) return false;
      try {
        await write();
        return true;
      } catch (error) {
        this.#logger.error(
          `A reply to topic ${JSON.stringify(to.topic.slice(0, 249))} was not sent: ${reasonOf(error)}`,
        );
        await this.#sendError(to, internalError).catch(() => {});
        return false;
      }
    };
    this.#writes.set(to, queued());
  }

  async #sendError(to: ReplyAddress, error: unknown): Promise<unknown> {
    const text = typeof error === 'object' ? JSON.stringify(error) : String(error);
    return this.#send(to, emptyResponse, [
      [KafkaHeaders.NEST_ERR, Buffer.from(text)],
      flag(KafkaHeaders.NEST_IS_DISPOSED),
    ]);
  }

  #send(to: ReplyAddress, { key, value, headers }: Response, added: readonly Header[]): Promise<unknown> {
    return this.#producer.send({
      topic: to.topic,
      partition: to.partition,
      key: bytesOf(key),
      value: bytesOf(value),
      headers: [
        ...headers.map(([name, text]): Header => [name, bytesOf(text)]),
        [KafkaHeaders.CORRELATION_ID, to.correlationId],
        ...added,
      ],
    });
  }
}

type Header = readonly [name: string, value: Buffer | null];

const flag = (name: string): Header => [name, Buffer.alloc(1)];

async function responseOf(given: unknown, serializer: Serializer): Promise<Response> {
  const { key, value, headers } = await serializer.serialize(given);
  return {
    key: base64Of(key),
    value: base64Of(value),
    headers: Object.entries(headers ?? {})
      .filter(([name]) => !protocolHeaders.includes(name))
      .flatMap(([name, values]) => [values].flat().map((each) => [name, base64Of(each)] as const)),
  };
}

function base64Of(given: unknown): string | null {
  if (given === null || given === undefined) return null;
  return (given instanceof Uint8Array ? Buffer.from(given) : Buffer.from(String(given))).toString('base64');
}

function bytesOf(base64: string | null): Buffer | null {
  return base64 === null ? null : Buffer.from(base64, 'base64');
}
