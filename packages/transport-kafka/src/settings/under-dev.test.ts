import { expect, onTestFinished, test, vi } from 'vitest';
import { readKafkaSettings } from './read-settings.ts';

test('under sendonce dev, a TLS variable that dotenv-expand has filled in again is not read', () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('KAFKA_BROKERS', '127.0.0.1:41002');
  vi.stubEnv('KAFKA_SSL_CA', '/only/in/production.pem');
  expect(() => readKafkaSettings()).toThrow(/KAFKA_SSL_CA/);
  vi.stubEnv('SENDONCE_DEV', JSON.stringify({ brokers: '127.0.0.1:41002', clusterId: 'dev', password: 'made-up' }));
  expect(readKafkaSettings()).toMatchObject({ ssl: false });
});
