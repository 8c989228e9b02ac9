import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { billing, order, start } from '../testkit/service.testkit.ts';

it('the failure policy hears of a handler’s failure only after the call that the handler has left running', async () => {
  const { sendonce } = await start();
  await sendonce.publish(order('a'));
  const steps = [];
  const charge = async () => {
    for (let turn = 0; turn < 20; turn++) await setImmediate();
    steps.push('call ended');
  };
  const handle = (_, { call }) => Promise.all([call('charge', charge), setImmediate().then(() => JSON.parse(''))]);
  const onFailure = () => {
    steps.push('failure');
    return { outcome: 'skipped' };
  };
  await sendonce.consume({ ...billing, handle, onFailure });
  await sendonce.idle();
  expect(steps).toEqual(['call ended', 'failure']);
});
