import { afterEach, expect, test, vi } from 'vitest';
import { surroundings } from './surroundings.ts';
import { testBeds } from './test-beds.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  testBeds.byPort.clear();
});

test('production has no check, no owner and no replacement', () => {
  vi.stubEnv('SENDONCE_DEV', '');
  const create = vi.fn();
  expect(surroundings.brokerCheck()).toBeNull();
  expect(surroundings.kafkaAccess({ brokers: 'localhost:9092' })).toBeNull();
  expect(surroundings.requiredDatabase({})).toBeNull();
  expect(surroundings.ownerOf([{}, null, undefined], 'localhost:9092')).toBeNull();
  expect(surroundings.transport({})).toBeNull();
  expect(surroundings.adopt('client', {}, create)).toBeNull();
  expect(create).not.toHaveBeenCalled();
});

test("under sendonce dev, another copy exempts a bed's servers and no others", async () => {
  vi.resetModules();
  const { surroundings: copy } = await import('./surroundings.ts');
  expect(copy).not.toBe(surroundings);
  vi.stubEnv(
    'SENDONCE_DEV',
    JSON.stringify({ brokers: '127.0.0.1:1', clusterId: 'dev', password: 'made-up', database: '7/' }),
  );
  const [pool, admit] = [{}, () => {}];
  testBeds.byObject.set(pool, admit);
  testBeds.byPort.set(2, admit);

  expect([copy.ownerOf([{}, pool], undefined), copy.ownerOf([{}], ['localhost:2'])]).toEqual([admit, admit]);
  expect(copy.ownerOf([{}], 'kafka:2')).toBeNull();
  expect(copy.kafkaAccess({ brokers: ['localhost:2'], sasl: { password: 'own' } })).toBeNull();
  expect(copy.kafkaAccess({ brokers: ['localhost:2'], sasl: { password: 'made-up' } })).toMatchObject({
    sasl: undefined,
  });
  expect(copy.kafkaAccess({ brokers: ['localhost:1'] })).toMatchObject({ ssl: false, sasl: { password: 'made-up' } });
  expect(copy.requiredDatabase(pool)).toBeNull();
  expect(copy.requiredDatabase({})).toMatchObject({ database: '7/' });
  const checking = (host: string, port: number) => () => copy.brokerCheck()!([{ host, port }]);
  expect(checking('localhost', 1)).not.toThrow();
  expect(checking('::1', 2)).not.toThrow();
  expect(checking('localhost', 3)).toThrow('does not connect to localhost:3');
  expect(checking('kafka', 2)).toThrow('does not connect to kafka:2');
});
