import { expect, it } from 'vitest';
import { decodeError, encodeError } from './recorded-error.ts';

const recorded = (error: unknown) => decodeError(JSON.parse(JSON.stringify(encodeError(error))));
const newClass = () => class APIError extends Error {};

it('keeps the classes of causes and aggregates, also where two have one name', () => {
  const [First, Second] = [newClass(), newClass()];
  const error = recorded(new AggregateError([new First('a')], 'all', { cause: new Second('b') })) as AggregateError;
  expect([error.constructor, error.errors[0].constructor, error.cause?.constructor]).toEqual([
    AggregateError,
    First,
    Second,
  ]);
});

it('keeps the status of a circular error, the name of an abort, and a thrown string', () => {
  const error = Object.assign(new Error('failed'), {
    amount: 1n,
    response: { status: 503, headers: { cookie: 'secret' } },
  });
  error.cause = error;
  expect((recorded(error) as typeof error).response).toEqual({ status: 503 });
  expect((recorded(AbortSignal.abort().reason) as Error).name).toBe('AbortError');
  expect(recorded('declined')).toBe('declined');
});

it('keeps the values of getters, whose private state is lost', () => {
  class ProviderError extends Error {
    #body = { reason: 'outage' };
    get isOutage() {
      return this.#body.reason === 'outage';
    }
    get body() {
      return this.#body;
    }
  }
  const { isOutage, body } = recorded(new ProviderError()) as ProviderError;
  expect([isOutage, body]).toEqual([true, undefined]);
  const response = recorded(new Response(null, { status: 503 })) as Response;
  expect([response.ok, response.status, response.headers]).toEqual([false, 503, undefined]);
});
