import { describe, expect, it } from 'vitest';
import { createProducer, DeliveryError, DeliveryTimeoutError, SendonceError } from './index.ts';
import type { Transport } from './transport/index.ts';

/** Another copy of the package's errors, as a transport with a version of its own has them. */
const otherCopy = (await import(`./errors.ts?copy=${'other'}`)) as typeof import('./errors.ts');

describe('errors of another copy of this package', () => {
  it('are recognised by instanceof, each as what it is', () => {
    const options = { fate: 'unknown', attempts: 1, topic: 'payments', partition: 0 } as const;
    const error = new otherCopy.DeliveryTimeoutError('late', options);
    expect(otherCopy.DeliveryTimeoutError).not.toBe(DeliveryTimeoutError);
    for (const errorClass of [DeliveryTimeoutError, DeliveryError, SendonceError, Error])
      expect(error instanceof errorClass).toBe(true);
    expect(new otherCopy.DeliveryError('no', options) instanceof DeliveryTimeoutError).toBe(false);
    for (const other of [new Error('no'), null, undefined, 'no', {}])
      expect(other instanceof SendonceError).toBe(false);
  });

  it.each([
    ['SendBatchError', './send-batch.ts'],
    ['RecordBatchError', './record-batch/record-batch-error.ts'],
  ])('%s is recognised, too', async (name, file) => {
    const [own, other] = await Promise.all(
      [file, `${file}?copy=other`].map(async (each) => (await import(each))[name]),
    );
    expect(other).not.toBe(own);
    expect(new other() instanceof own).toBe(true);
  });

  it('a caller’s own subclass recognises its own errors alone', () => {
    class PaymentError extends SendonceError {}
    expect(new PaymentError('no', { code: 'PAYMENT' }) instanceof PaymentError).toBe(true);
    expect(new PaymentError('no', { code: 'PAYMENT' }) instanceof SendonceError).toBe(true);
    expect(new SendonceError('no', { code: 'OTHER' }) instanceof PaymentError).toBe(false);
  });

  it('a transport whose first question for a producer id fails is asked again', async () => {
    let questions = 0;
    const transport: Transport = {
      connect: async () => {},
      close: async () => {},
      metadata: async () => ({ brokers: [], topics: [] }),
      produce: async () => [],
      async initProducerId() {
        if (questions++ === 0) throw new otherCopy.TransportError('lost', { sent: 'maybe' });
        return { producerId: 1n, epoch: 0 };
      },
    };
    await using _ = await createProducer({ transport, retryBackoffMs: 1, logger: { info() {}, warn() {} } });
    expect(questions).toBe(2);
  });
});
