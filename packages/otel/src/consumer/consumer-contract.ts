import type { MessageHeaders } from '@sendonce/consumer-dedup';
import type { BrokerAddress } from '../attributes.ts';

// The parts of `@sendonce/consumer` that are used here, so that a service that only produces need not install it.

/** Hooks for `createConsumer`. They set no `onEvent`, so `{ ...telemetry.consumerHooks, onEvent }` adds your own. */
export interface ConsumerTelemetry {
  onConsumerStarted(consumer: ObservedConsumer): {
    onEvent(event: ObservedEvent): void;
    onAttempt(attempt: ObservedAttempt):
      | {
          run(work: () => void): void;
          onEnded(failure: { readonly error: unknown } | null): void;
          runPolicy(work: () => void, message: ObservedMessage): void;
          runReports?(work: () => void, message: ObservedMessage): void;
        }
      | undefined;
    onClosed(): void;
  };
}

/** The part of a `ConsumerEvent` that telemetry reads. */
export interface ObservedEvent {
  readonly type: string;
  readonly topic?: string;
  readonly partition?: number;
  readonly error?: unknown;
  readonly from?: unknown;
  readonly to?: unknown;
}

/** The part of a `ConsumerInfo` that telemetry reads. */
export interface ObservedConsumer {
  readonly groupId: string;
  readonly clientId?: string | null;
  readonly redact?: ((text: string, error: unknown) => string | Promise<string>) | null;
  clusterId?(): string | null;
  leader?(partition: { readonly topic: string; readonly partition: number }): BrokerAddress | null;
  health(): {
    readonly state: string;
    readonly canHandle: boolean;
    readonly partitions: readonly {
      readonly topic: string;
      readonly state: string;
      readonly lag: number | null;
      readonly waitsUntil?: string;
      readonly pausedSince?: string;
      readonly waitingKeys?: readonly ObservedWaitingKey[];
    }[];
  };
}

/** The part of a `WaitingKey` that telemetry reads. The key itself may be personal data, and is never a label. */
export interface ObservedWaitingKey {
  readonly since: string;
  readonly code: string;
}

/** The part of a consumer's `AttemptInfo` that telemetry reads. */
export interface ObservedAttempt {
  readonly messages: readonly ObservedMessage[];
  readonly isBatch: boolean;
  readonly attempt: number;
  readonly isGiveUp?: true;
}

/** The part of a `ConsumerMessage` that telemetry reads. */
export interface ObservedMessage {
  readonly topic: string;
  readonly sourceTopic?: string | undefined;
  readonly partition: number;
  readonly offset: bigint;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: MessageHeaders;
}
