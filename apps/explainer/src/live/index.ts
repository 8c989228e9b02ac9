export type { PathCounts } from '../story/trace.ts';
export { type LiveSource, LiveTrace, liveLatencyMs } from './live-trace.ts';
export { LiveUpdates, wholeOf } from './live-updates.ts';
export type { LiveControl, LiveDetails, LiveMessage, LiveState } from './message.ts';
export { OutsideTrace } from './outside-trace.ts';
