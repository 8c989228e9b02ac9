import type * as node from './codec-packages.ts';

/** In place of `codec-packages.ts`, by the condition `browser`. */
export const codecPackages: typeof node.codecPackages = {};
