import { chaos } from './chaos.ts';
import { churn } from './churn.ts';
import { deliveryTimeout } from './delivery-timeout.ts';
import { expiry } from './expiry.ts';
import { fiveInFlight } from './five-in-flight.ts';
import { mechanisms } from './mechanisms/index.ts';
import { noSilentFallback } from './no-silent-fallback.ts';
import { fromPage } from './page-scenes.ts';
import type { Chapter, Scene } from './stage.ts';
import { transactions } from './transactions.ts';
import { wholePath } from './whole-path.ts';

const lostAcknowledgement = fromPage('A lost acknowledgement', { 'lost-reply': 'once', notebook: 'once' });

const idempotentProducer: Scene = {
  ...lostAcknowledgement,
  title: 'The idempotent producer',
  play(stage) {
    stage.say(
      'One step of the path: the service sends payments to a Kafka broker, which acknowledges (“ack”) what it has stored in its log. An idempotent producer gives each payment a sequence number, such as #3.',
    );
    return lostAcknowledgement.play(stage);
  },
};

const mechanismsAndTrace: Scene = {
  ...mechanisms,
  // OpenTelemetry's SDK takes about half a second to load, so only this chapter loads it.
  ending: async (stage) => (await import('./lost-response-trace.ts')).lostResponseTrace(stage),
};

type Entry = readonly [scene: Scene, sceneNumber: number];

/** The default walkthrough, for somebody who is new to Kafka. */
const story: readonly Entry[] = [
  [wholePath, 12],
  [idempotentProducer, 1],
  [mechanismsAndTrace, 13],
  [fromPage('The service restarts', { restart: 'twice', 'business-key': 'once' }), 3],
];

/** What else can happen to a producer. */
const more: readonly Entry[] = [
  [fromPage('The leader dies', { 'leader-dies': 'once' }), 2],
  [fromPage('Lost, late, out of order', { order: 'once', late: 'once' }), 4],
  [deliveryTimeout, 5],
  [fiveInFlight, 6],
  [noSilentFallback, 7],
  [transactions, 8],
  [expiry, 9],
  [churn, 10],
  [chaos, 11],
];

export const chapters: readonly Chapter[] = [...story, ...more].map(([scene, sceneNumber], index) => ({
  ...scene,
  number: index + 1,
  sceneNumber,
}));

/** The default walkthrough has this many chapters. */
export const storyLength = story.length;
