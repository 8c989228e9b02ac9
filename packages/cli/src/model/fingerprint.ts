import { hash } from 'node:crypto';

/** Returns 52 bits of the data's hash, which a number holds exactly. */
export const fingerprintOf = (data: string | Buffer): number => Number.parseInt(hash('sha256', data).slice(0, 13), 16);
