import { createKafkaTransport } from '@sendonce/transport-kafka';
import { describe, it } from 'vitest';
import { conformanceTestsOverTcp } from '../src/conformance/index.ts';

describe('T5: transport-kafka passes the suite on this broker too, by the wire', () => {
  const tests = conformanceTestsOverTcp((brokers) => createKafkaTransport({ clientId: 'conformance', brokers }));
  it.concurrent.each(tests)('$name', ({ run }) => run());
});
