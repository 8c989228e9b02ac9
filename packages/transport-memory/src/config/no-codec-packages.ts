import type * as node from './codec-packages.ts';

/** Replaces `codec-packages.ts` under the `browser` condition. */
export const codecPackages: typeof node.codecPackages = {};
