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

/** The story, for somebody who knows nothing of Kafka. */
const story: readonly Scene[] = [
  fromPage('A reply gets lost', { 'lost-reply': 'once', notebook: 'once' }),
  fromPage('The leader dies', { 'leader-dies': 'once' }),
  fromPage('The service restarts', { restart: 'twice', 'business-key': 'once' }),
];

/** For who wants to know more: the brokers' own words, and what else can happen. */
const more: readonly Scene[] = [
  fromPage('Lost, late, out of order', { order: 'once', late: 'once' }),
  deliveryTimeout,
  fiveInFlight,
  noSilentFallback,
  transactions,
  expiry,
  churn,
  chaos,
  wholePath,
];

/** In the order of the walkthrough; a scene's number is its position here, from 1. */
export const scenes: readonly Scene[] = [...story, ...more];

/** The short walkthrough has so many of them, and then the last one. */
export const storyLength = story.length;
