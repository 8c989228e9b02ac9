import { execSync } from 'node:child_process';
import { createTestBed } from 'sendonce/testing';
import { afterAll, beforeEach } from 'vitest';

export const bed = createTestBed();
export const postgres = await bed.environment({ rerunHandlers: true });
execSync('npm run migrate'); // your migrations, and your seeds
beforeEach(() => bed.reset());
afterAll(() => bed.close());
