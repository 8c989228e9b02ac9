import { chaos } from './chaos.ts';
import { churn } from './churn.ts';
import { deliveryTimeout } from './delivery-timeout.ts';
import { expiry } from './expiry.ts';
import { fiveInFlight } from './five-in-flight.ts';
import { idempotentProducer } from './idempotent-producer.ts';
import { mechanisms } from './mechanisms/index.ts';
import { noSilentFallback } from './no-silent-fallback.ts';
import { fromPage } from './page-scenes.ts';
import { restart } from './restart.ts';
import type { Chapter, Scene } from './stage.ts';
import { transactions } from './transactions.ts';
import { wholePath } from './whole-path.ts';

const mechanismsAndTrace: Scene = {
  ...mechanisms,
  // OpenTelemetry's SDK takes about half a second to load, so only this chapter loads it.
  ending: async (stage) => (await import('./lost-response-trace.ts')).lostResponseTrace(stage),
};

/** The default walkthrough, for somebody who is new to Kafka. */
const story: readonly Scene[] = [wholePath, idempotentProducer, mechanismsAndTrace, restart];

/** What else can happen to a producer. */
const more: readonly Scene[] = [
  fromPage('The leader dies', ['leader-dies']),
  fromPage('Lost, late, out of order', ['order', 'late']),
  deliveryTimeout,
  fiveInFlight,
  noSilentFallback,
  transactions,
  expiry,
  churn,
  chaos,
];

export const chapters: readonly Chapter[] = [...story, ...more].map((scene, index) => ({
  ...scene,
  number: index + 1,
}));

/** The default walkthrough has this many chapters. */
export const storyLength = story.length;
