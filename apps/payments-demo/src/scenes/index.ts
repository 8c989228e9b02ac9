import { chaos } from './chaos.ts';
import { churn } from './churn.ts';
import { deliveryTimeout } from './delivery-timeout.ts';
import { expiry } from './expiry.ts';
import { fiveInFlight } from './five-in-flight.ts';
import { noSilentFallback } from './no-silent-fallback.ts';
import { fromPage } from './page-scenes.ts';
import type { Scene } from './stage.ts';
import { transactions } from './transactions.ts';
import { wholePath } from './whole-path.ts';

const lostAcknowledgement = fromPage('A lost acknowledgement', { 'lost-reply': 'once', notebook: 'once' });

/** The idempotent producer, for somebody who is new to Kafka. */
const story: readonly Scene[] = [
  {
    ...lostAcknowledgement,
    chapter: { number: 2, title: 'The idempotent producer' },
    play(stage) {
      stage.say(
        'One step of the path: the service sends payments to a Kafka broker, which acknowledges (“ack”) what it has stored.',
      );
      return lostAcknowledgement.play(stage);
    },
  },
  fromPage('The leader dies', { 'leader-dies': 'once' }),
  fromPage('The service restarts', { restart: 'twice', 'business-key': 'once' }),
];

/** What else can happen to a producer. */
const more: readonly Scene[] = [
  fromPage('Lost, late, out of order', { order: 'once', late: 'once' }),
  deliveryTimeout,
  fiveInFlight,
  noSilentFallback,
  transactions,
  expiry,
  churn,
  chaos,
];

/** A scene's number, which `--scene` takes, is its position here, from 1. The walkthrough begins with the last one. */
export const scenes: readonly Scene[] = [...story, ...more, wholePath];

/** The short walkthrough has so many of the producer's scenes. */
export const storyLength = story.length;
