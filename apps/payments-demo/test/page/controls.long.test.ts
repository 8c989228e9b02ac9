import { it, vi } from 'vitest';
import { UnavailableError } from '../../src/system/produce/payment-errors.ts';
import { Visit } from './visit.testkit.ts';

const visit = new Visit();

it('explains late acknowledgements, a frozen leader and frozen brokers', async () => {
  await visit.breaks('delay');
  await visit.says('Late is not lost');
  await visit.breaks('freeze-leader');
  await visit.says('is frozen');
  await visit.breaks('outlast-timeout');
  await visit.says('The brokers are frozen');
  await visit.says('The brokers wake up');
});

it('shows a refusal for a while, and then captions again', async () => {
  const { page, shown } = visit;
  await page.route('**/lab/pay-one', (route) => route.fulfill({ status: 409, json: { message: 'Not now.' } }));
  await page.locator('#pay').click();
  await visit.says('Not now.');
  await fetch(`${shown.url}/lab/lose-reply`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  await visit.says('The acknowledgement is lost');
});

it('disables a button of the open sheet during an outage, and enables it afterwards', async () => {
  const { page, shown } = visit;
  await page.locator('#faults').click();
  const mayRestart = Promise.withResolvers<void>();
  const { restartConsumer } = shown.system;
  using _ = vi
    .spyOn(shown.system, 'restartConsumer')
    .mockImplementation(() => mayRestart.promise.then(restartConsumer));
  await page.locator('[data-action="crash-consumer"]').click();
  await page.locator('#faults').click();
  await page.locator('[data-action="crash-consumer"]:disabled').waitFor().finally(mayRestart.resolve);
  await page.locator('[data-action="crash-consumer"]:enabled').waitFor();
});

it('says so when Pay does not reach the system, and when the system cannot accept the payment', async () => {
  const { page, shown } = visit;
  await page.route('**/lab/pay-one', (route) => route.abort(), { times: 1 });
  await page.locator('#pay').click();
  await visit.says('The system does not respond.');
  using _ = vi.spyOn(shown.system, 'pay').mockRejectedValue(new UnavailableError(new Error('It is down.')));
  await page.locator('#pay').click();
  await visit.says('The payment failed.');
  await page.getByRole('button', { name: 'Open the service' }).click();
  await page.locator('#details').filter({ hasText: 'The payment is not accepted yet' }).waitFor();
});
