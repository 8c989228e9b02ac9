import { describe, expect, it } from 'vitest';
import { PartError } from '../system/part-error.ts';
import { explain } from './run.ts';
import { readSettings } from './settings.ts';

const refused = new PartError('Postgres', new Error('connect ECONNREFUSED 127.0.0.1:1'));

function errorOf(work: () => unknown): unknown {
  try {
    work();
  } catch (error) {
    return error;
  }
  return null;
}

describe('a command that can’t continue says why, and what to do', () => {
  it.each([
    [
      'a port that is taken',
      Object.assign(new Error('listen'), { code: 'EADDRINUSE', port: 8080 }),
      {},
      'Port 8080 is taken. Stop what uses it, or choose another: PORT=8081 (PORT=0 takes any free one).',
    ],
    [
      'a setting that makes no sense',
      errorOf(() => readSettings({ PORT: 'eighty' })),
      {},
      'PORT must be a number from 0 (any free one) to 65535.',
    ],
    [
      'a database that somebody named',
      refused,
      { DATABASE_URL: 'postgres://postgres:secret@127.0.0.1:1/payments' },
      'The demo could not continue: Postgres can’t be used: connect ECONNREFUSED 127.0.0.1:1. Does DATABASE_URL name one that responds?',
    ],
    [
      'one that it started itself',
      refused,
      {},
      'The demo could not continue: Postgres can’t be used: connect ECONNREFUSED 127.0.0.1:1',
    ],
  ])('%s', (_, error, environment, sentence) => {
    expect(explain(error, environment)).toBe(sentence);
  });
});
