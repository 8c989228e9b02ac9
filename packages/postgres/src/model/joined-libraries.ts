import { sharedInVersion } from './copies.ts';

/** Whether this process has joined a library, and not only pools. Each BEGIN then reads the settings that orm/destination.ts compares. */
export const joinedLibraries: { exist: boolean } = sharedInVersion('joined libraries', { exist: false });
