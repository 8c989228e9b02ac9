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

/** The default walkthrough, for somebody who is new to Kafka. */
const story: readonly Scene[] = [
  wholePath,
  idempotentProducer,
  mechanismsAndTrace,
  fromPage('The service restarts', { restart: 'twice', 'business-key': 'once' }),
];

/** What else can happen to a producer. */
const more: readonly Scene[] = [
  fromPage('The leader dies', { 'leader-dies': 'once' }),
  fromPage('Lost, late, out of order', { order: 'once', late: 'once' }),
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
