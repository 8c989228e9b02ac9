/** What the terminal demo needs to play the same stories. */
export { chapters } from './chapters/index.ts';
export type { Scene as PageScene } from './chapters/scene.ts';
export { EventFinder } from './film/event-finder.ts';
export { play } from './story/play.ts';
export { price } from './story/story.ts';
export type { BrokerView, Flight, Since, StoredBatch, Trace } from './story/trace.ts';
export { brokerName, numbersOf } from './story/words.ts';
