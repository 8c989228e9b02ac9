import { UnprocessableError } from '@sendonce/consumer';
import type { HandlerHost } from '@sendonce/consumer/internal';
import { callKeyReader } from '@sendonce/consumer-dedup/internal';
import { type Runtime, reasonOf } from '@sendonce/kafka-protocol/common';
import type { CallTelemetry } from '../model/call.ts';
import type { Log } from '../model/log.ts';
import type { UnsettledCall } from './history.ts';

export interface CallSettings {
  readonly groupId: string;
  readonly isBatch: boolean;
  readonly telemetry: CallTelemetry | undefined;
  readonly log: Log;
  /** The consumer's. */
  readonly runtime: Runtime;
}

const maxRememberedWaits = 10_000;

/** What the calls of one consumer's handlers share: reports, and substitutes for a claim and for records. */
export class GroupCalls {
  readonly settings: CallSettings;
  readonly #firstTries = new Map<string, number>();
  #readKey: ReturnType<typeof callKeyReader> | undefined;
  #hasWarned = false;

  constructor(settings: CallSettings) {
    this.settings = settings;
  }

  unclaimedKey({ messages, position }: HandlerHost, name: string): string {
    this.#readKey ??= callKeyReader(this.settings.groupId);
    try {
      return this.#readKey(messages[0]!, position, name);
    } catch (cause) {
      throw new UnprocessableError(`The call "${name}" has no key: ${reasonOf(cause)}`, {
        code: 'UNUSABLE_KEY',
        cause,
      });
    }
  }

  /** When this process first made a call that has failed. */
  firstTryMs(idempotencyKey: string, startedAtMs: number): number {
    const tries = this.#firstTries;
    if (!tries.has(idempotencyKey)) tries.set(idempotencyKey, startedAtMs);
    const firstMs = tries.get(idempotencyKey)!;
    if (tries.size > maxRememberedWaits) tries.delete(tries.keys().next().value!);
    return firstMs;
  }

  warnOfNoRecords(): void {
    const { groupId, log } = this.settings;
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    log(
      `Group "${groupId}" does not keep its keys in Postgres, so call() records nothing: whenever a handler runs again, its calls are repeated with the same idempotencyKey. Pass that key to the provider.`,
      { code: 'SENDONCE_CALLS_NOT_RECORDED', groupId },
    );
  }

  reportUnsettled(
    { name, hasResult }: UnsettledCall,
    idempotencyKey: string,
    eventKey: string | undefined,
    host: HandlerHost,
  ): void {
    const { groupId, log, telemetry } = this.settings;
    const { topic, partition, offset } = host.messages[0]!;
    const event = `${eventKey === undefined ? '' : `${JSON.stringify(eventKey)} `}at offset ${offset} of ${topic}-${partition}`;
    const what = hasResult
      ? `without reaching the call "${name}" or awaiting its result, although it has succeeded`
      : `although the outcome of the call "${name}" is unknown, as after a timeout or a crash`;
    log(
      `Group "${groupId}" has handled the event ${event} ${what}. Check what the provider did for the idempotency key ${idempotencyKey}.`,
      { code: 'SENDONCE_CALL_UNSETTLED', groupId, topic, partition },
    );
    telemetry?.countUnsettledCall?.(groupId);
  }
}
