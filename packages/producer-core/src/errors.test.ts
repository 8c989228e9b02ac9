import { inspect } from 'node:util';
import { loggedError } from '@sendonce/foundation';
import { RecordBatchError } from '@sendonce/kafka-protocol/record-batch';
import { describe, expect, it } from 'vitest';
import { createProducer, DeliveryError, DeliveryTimeoutError, SendBatchError, SendonceError } from './index.ts';
import type { Transport } from './subpaths/transport.ts';

/** Another copy of the package's errors, as a transport that depends on another version would load them. */
const otherCopy = (await import(`./errors.ts?copy=${'other'}`)) as typeof import('./errors.ts');

/** Loads a second copy of a module of another package. */
const copyOf = (name: string, file: string) =>
  import(`${new URL(file, import.meta.resolve(`@sendonce/${name}`)).pathname}?copy=other`);

describe('instanceof checks on sendonce errors', () => {
  it('an error from a second installed copy of the package matches its class and base classes, but no subclass', () => {
    const options = { deliveryStatus: 'unknown', attempts: 1, topic: 'payments', partition: 0 } as const;
    const error = new otherCopy.DeliveryTimeoutError('late', options);
    expect(otherCopy.DeliveryTimeoutError).not.toBe(DeliveryTimeoutError);
    for (const errorClass of [DeliveryTimeoutError, DeliveryError, SendonceError, Error])
      expect(error instanceof errorClass).toBe(true);
    expect(new otherCopy.DeliveryError('no', options) instanceof DeliveryTimeoutError).toBe(false);
    for (const other of [new Error('no'), null, undefined, 'no', {}])
      expect(other instanceof SendonceError).toBe(false);
  });

  it.each([
    ['SendBatchError', SendBatchError, () => import(`./api/send-batch.ts?copy=${'other'}`)],
    ['RecordBatchError', RecordBatchError, () => copyOf('kafka-protocol', 'record-batch/record-batch-error.ts')],
    ['SendonceError', SendonceError, () => copyOf('foundation', 'errors/errors.ts')],
  ])('a %s from a second installed copy of the package matches the first copy’s class', async (name, own, load) => {
    const other = (await load())[name];
    expect(other).not.toBe(own);
    expect(new other('no', {}) instanceof own).toBe(true);
  });

  it('when an application subclasses SendonceError, a plain SendonceError is not instanceof that subclass', () => {
    class PaymentError extends SendonceError {}
    expect(new PaymentError('no', { code: 'PAYMENT' }) instanceof PaymentError).toBe(true);
    expect(new PaymentError('no', { code: 'PAYMENT' }) instanceof SendonceError).toBe(true);
    expect(new SendonceError('no', { code: 'OTHER' }) instanceof PaymentError).toBe(false);
  });

  it('the producer recognises a TransportError from a second installed copy of the package, and retries the failed InitProducerId request', async () => {
    const { TransportError } = await copyOf('foundation', 'errors/errors.ts');
    let requests = 0;
    const transport: Transport = {
      connect: async () => {},
      close: async () => {},
      metadata: async () => ({ brokers: [], topics: [] }),
      produce: async () => [],
      async initProducerId() {
        if (requests++ === 0) throw new TransportError('lost', { sent: 'maybe' });
        return { producerId: 1n, epoch: 0 };
      },
    };
    await using _ = await createProducer({ transport, retryBackoffMs: 1, logger: { info() {}, warn() {} } });
    expect(requests).toBe(2);
  });
});

describe.each(['not-stored', 'unknown'] as const)("an error with deliveryStatus: '%s'", (deliveryStatus) => {
  const error = new DeliveryTimeoutError('late', { deliveryStatus, attempts: 1, topic: 'payments', partition: 0 });

  it('shows its deliveryStatus on the console, in JSON and to loggers that copy properties', () => {
    expect(inspect(error, { customInspect: false })).toContain(`deliveryStatus: '${deliveryStatus}'`);
    expect(JSON.parse(JSON.stringify(error))).toMatchObject({ deliveryStatus });
    expect({ ...error }).toMatchObject({ deliveryStatus });
  });

  it('is logged with that deliveryStatus when wrapped in an application’s error, while the wrapper’s own deliveryStatus is left out', () => {
    const wrapper = Object.assign(new Error('failed', { cause: error }), { deliveryStatus: 'left at 7 Main Street' });
    expect(loggedError(wrapper, '')).not.toHaveProperty('deliveryStatus');
    expect(loggedError(wrapper, '').cause).toMatchObject({ deliveryStatus });
  });
});
