import { DeliveryError, DeliveryTimeoutError, ProtocolError, TransportError } from '@sendonce/producer-core';
import { describe, expect, test } from 'vitest';
import { errorTypeOf } from './error-type.ts';

const position = { deliveryStatus: 'unknown', attempts: 1, topic: 't', partition: 0 } as const;

const errorWith = (fields: object): Error => Object.assign(new Error('…'), fields);
const classCalled = (name: string): ErrorConstructor =>
  Object.defineProperty(class extends Error {}, 'name', { value: name }) as ErrorConstructor;
const instanceOf = (className: string, fields: object = {}): Error =>
  Object.assign(new (classCalled(className))('…'), fields);
const violation = instanceOf('DatabaseError', { name: 'error', code: '23505' });
const refused = errorWith({ code: 'ECONNREFUSED' });
const revoked = Proxy.revocable({}, {});
revoked.revoke();
const circular = new Error('…');
circular.cause = circular;

describe('the error.type attribute', () => {
  test.each([
    [new DeliveryTimeoutError('…', position), 'REQUEST_TIMED_OUT', 'DELIVERY_TIMEOUT'],
    [new DeliveryError('…', { ...position, code: 'REFUSED' }), 'INVALID_RECORD', 'INVALID_RECORD'],
    [new DeliveryError('…', { ...position, code: 'REFUSED' }), null, 'REFUSED'],
    [new TransportError('…', { sent: 'maybe', code: 'CONNECTION_LOST' }), null, 'CONNECTION_LOST'],
    [Object.assign(new Error('…'), { code: 'ECONNRESET' }), null, 'ECONNRESET'],
    [Object.assign(new Error('…'), { code: 'user 4711 not found' }), null, 'Error'],
    [Object.assign(new Error('…'), { code: 42 }), null, 'Error'],
    [Object.assign(new Error('…'), { name: 'no such account 4711' }), null, '_OTHER'],
    [new TypeError('…'), null, 'TypeError'],
    ['account 4711', null, '_OTHER'],
    [undefined, null, '_OTHER'],
  ])(
    'when the error is “%s” and the broker’s last error code is %s, error.type is “%s”',
    (error, response, expected) => {
      expect(errorTypeOf(error, response)).toBe(expected);
    },
  );

  test.each<[string, unknown, string]>([
    ['a pg error', violation, '23505'],
    ['a pg error whose SQLSTATE contains a letter', errorWith({ name: 'error', code: '40P01' }), '40P01'],
    ['an Error subclass that sets no name', instanceOf('CardExpired'), 'CardExpired'],
    ['an Error subclass with a cause', instanceOf('CardExpired', { cause: violation }), 'CardExpired'],
    ['an Error subclass that esbuild renamed', instanceOf('_CardExpired'), 'CardExpired'],
    ['an Error subclass that Rollup renamed', instanceOf('CardExpired$1'), 'CardExpired'],
    ['an Error subclass with a minified name', instanceOf('Xt'), 'Error'],
    [
      'an Error subclass with a minified name and a cause',
      instanceOf('Xt', { name: 'Xt', cause: refused }),
      'ECONNREFUSED',
    ],
    ['the TypeError of a failed fetch()', new TypeError('fetch failed', { cause: refused }), 'ECONNREFUSED'],
    [
      'a plain Error caused by a failed fetch()',
      new Error('…', { cause: new TypeError('…', { cause: refused }) }),
      'ECONNREFUSED',
    ],
    ['a plain Error caused by an Error subclass', new Error('…', { cause: instanceOf('CardExpired') }), 'CardExpired'],
    ['a pg error that Drizzle wrapped', instanceOf('DrizzleQueryError', { cause: violation }), '23505'],
    [
      'a pg error that TypeORM wrapped',
      instanceOf('QueryFailedError', { name: 'QueryFailedError', code: '23505' }),
      '23505',
    ],
    ['a pg error that Sequelize wrapped', errorWith({ name: 'SequelizeDatabaseError', original: violation }), '23505'],
    ['an ORM’s error without a code', instanceOf('QueryFailedError', { name: 'QueryFailedError' }), 'QueryFailedError'],
    ['an AggregateError', new AggregateError([new Error('…'), refused, violation]), 'ECONNREFUSED'],
    ['an empty AggregateError', new AggregateError([]), 'AggregateError'],
    ['a class instance that is not an Error', new (class Declined {})(), 'Declined'],
    ['an error that is its own cause', circular, 'Error'],
    ['a revoked proxy', revoked.proxy, '_OTHER'],
  ])(
    'is the most specific code or class name in the thrown value or its causes, or else _OTHER (thrown: %s)',
    (_, error, expected) => {
      expect(errorTypeOf(error)).toBe(expected);
    },
  );

  test.each<[unknown, string]>([
    [errorWith({ code: 'P2002', cause: violation }), 'P2002'],
    [errorWith({ name: 'UniqueConstraintViolationException', code: '23505' }), 'UniqueConstraintViolationException'],
    [instanceOf('Xt', { name: 'CardExpired', cause: refused }), 'CardExpired'],
    [new RangeError('…', { cause: refused }), 'RangeError'],
    [new DOMException('…', 'TimeoutError'), 'TimeoutError'],
    [{ name: 'TimeoutError' }, 'TimeoutError'],
    [{ name: 'NotFound', status: 404 }, 'NotFound'],
  ])(
    'for the error “%s”, error.type is the error’s own specific code or name, “%s”, regardless of any cause',
    (error, expected) => {
      expect(errorTypeOf(error)).toBe(expected);
    },
  );

  test.each<[unknown, string]>([
    [{ code: '10115' }, '_OTHER'],
    [new Error('…', { cause: { name: 'Ann', message: 'Hello', code: '10115' } }), 'Error'],
    [JSON.parse('{ "constructor": { "name": "Annabel" } }'), '_OTHER'],
    [new Error('…', { cause: { name: 'Ann', code: 'SUMMER25' } }), 'Error'],
    [new Error('…', { cause: 'Annabel' }), 'Error'],
  ])(
    'never takes a name or code from application data that is thrown or given as a cause (thrown: %j, error.type: %s)',
    (error, expected) => {
      expect(errorTypeOf(error)).toBe(expected);
    },
  );

  test('for a ProtocolError, error.type is Kafka’s name for the error code', () => {
    expect(errorTypeOf(new ProtocolError('…', 31))).toBe('CLUSTER_AUTHORIZATION_FAILED');
  });
});
