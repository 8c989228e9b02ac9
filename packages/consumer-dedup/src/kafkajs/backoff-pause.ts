// KafkaJS keeps one pause state for each topic. Pausing a partition ends the application's pause of the whole topic, and resuming it
// ends the application's pause of that partition. So an adapter keeps its own pauses apart from that state.
//
// @limit Deduplication: If your own function calls `dedup.eachMessage` or `dedup.eachBatch` without its `this`, their pause after a failure
// ends your own pause of that topic in KafkaJS. Only that `this` reveals the pause. Call them as `adapter.call(this, payload)`.

import type { TopicPartition } from '../model/message.ts';
import { partitionName } from './stored-offsets.ts';

/** Stops fetching a partition, and returns a function that resumes it. */
export type Pause = () => () => void;

/** The alias of KafkaJS sets this property of a payload's `pause` to a pause that is independent of the application's. */
const apartKey = Symbol.for('sendonce.pause-apart');

interface SubscriptionState {
  isPaused(topic: string, partition: number): boolean;
}

/** For each KafkaJS consumer, the partitions that its adapters have paused. */
const pausedBy = new WeakMap<SubscriptionState, Set<string>>();

/** Pauses a partition, and returns the function that ends only this pause. `caller` is the adapter's `this`, which is KafkaJS's runner. */
export function pauseApart(
  caller: unknown,
  payload: { pause?: Pause | undefined },
  at: TopicPartition,
): (() => void) | undefined {
  const state: Partial<SubscriptionState> | undefined = Object(caller).consumerGroup?.subscriptionState;
  if (typeof state?.isPaused !== 'function') {
    const apart: Pause | undefined = Object(payload.pause)[apartKey];
    return apart === undefined ? payload.pause?.() : apart();
  }
  const paused = pausedBy.get(state as SubscriptionState) ?? addPauses(state as SubscriptionState);
  paused.add(partitionName(at));
  return () => void paused.delete(partitionName(at));
}

function addPauses(state: SubscriptionState): Set<string> {
  const paused = new Set<string>();
  const isPausedByApplication = state.isPaused.bind(state);
  state.isPaused = (topic, partition) =>
    paused.has(partitionName({ topic, partition })) || isPausedByApplication(topic, partition);
  pausedBy.set(state, paused);
  return paused;
}
