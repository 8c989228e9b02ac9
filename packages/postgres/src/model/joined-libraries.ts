import { sharedInVersion } from './copies.ts';

/**
 * Whether this process has joined a library, and not only pools. A pool hands a statement to the handler's session at once, but a library
 * first passes through promises and hooks. So only with a library must the session wait for a statement that the handler has not awaited.
 */
export const joinedLibraries: { exist: boolean } = sharedInVersion('joined libraries', { exist: false });
