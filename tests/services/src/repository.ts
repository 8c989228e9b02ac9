import { join } from 'node:path';

export const repositoryRoot = join(import.meta.dirname, '..', '..', '..');

/** Git ignores these two: downloads that are kept, and the data of services while they run. */
export const cacheFolder = join(repositoryRoot, '.cache');
export const servicesFolder = join(repositoryRoot, '.services');
