/**
 * The story's clock is so much slower than that of producer and brokers. For them all this is an ordinary bad day: a tenth of a second on
 * the way, and a response that is missed after a third of one.
 */
export const slowMotion = 10;

/** What the story's milliseconds are for producer and brokers. */
export const real = (storyMs: number): number => storyMs / slowMotion;

// On the story's clock.
/** On the way, in each direction. */
export const latencyMs = 600;
export const requestTimeoutMs = 3_000;
