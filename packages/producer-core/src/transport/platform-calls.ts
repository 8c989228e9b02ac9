import * as platform from '#platform';

// Not re-exported: the declarations would then name `#platform`, which TypeScript's node10 resolution cannot find.

/** Runs `work` outside the caller's async context, such as its trace. */
export const outsideCallers: <T>(work: () => T) => T = platform.outsideCallers;

/** As `process.nextTick`, also under fake timers. */
export const afterMicrotasks: (callback: () => void) => void = platform.afterMicrotasks;
