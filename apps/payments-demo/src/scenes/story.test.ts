import { expect, it } from 'vitest';
import { idempotentProducer } from './idempotent-producer.ts';
import { mechanisms } from './mechanisms/index.ts';
import { restart } from './restart.ts';
import { playScene, type Scene } from './stage.ts';

/** The events and checks of a scene, as the reader sees them. */
async function outcomesOf(scene: Scene): Promise<string[]> {
  return (await playScene(scene, 2026)).flatMap((item) => {
    if (item.type === 'check') return `${item.held ? (item.isBad ? '✗' : '✓') : 'FAILED'} ${item.claim}`;
    return item.type === 'event' ? item.text : [];
  });
}

it('a lost response stores a batch twice without idempotence, and once with it', async () => {
  const retry = ['the response is lost', 'the request times out', 'the producer sends the batch again'];
  expect(await outcomesOf(idempotentProducer)).toEqual([
    'the broker stores 2 payments at offsets 0–1',
    ...retry,
    'the broker stores 2 payments at offsets 2–3',
    '✗ each payment is stored twice',
    'the broker stores sequence 0–1 at offsets 0–1',
    ...retry,
    'the broker’s producer state has producer ID 5001, up to sequence 1',
    'the broker recognises sequence 0–1, and does not store it again',
    '✓ each payment is stored once',
  ]);
});

it('a restarted service stores its payment twice, and the ledger books it once', async () => {
  expect(await outcomesOf(restart)).toEqual([
    'the service sends a payment, with producer ID 5001',
    'the broker stores sequence 0 at offset 0',
    'the response is lost',
    'the service crashes, and cannot know whether the payment is stored',
    'it restarts with producer ID 5002, and sends the payment again',
    'the broker stores sequence 0 at offset 1',
    '✗ the payment is stored twice: to the broker, this is another producer',
    'the ledger reads offset 0, with idempotency key “payment-1”',
    'the ledger reads offset 1, with idempotency key “payment-1”',
    '✓ the payment is booked once: the ledger skips the duplicate',
  ]);
});

it('a broker that has died restarts before it does anything else', async () => {
  const ofBroker = (await outcomesOf(mechanisms)).filter((line) => /^(the )?broker/.test(line));
  expect(ofBroker[ofBroker.findIndex((line) => line.endsWith(' dies')) + 1]).toBe('the broker restarts');
});
