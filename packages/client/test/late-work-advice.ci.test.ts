/** When a client refuses late work, it says why the run ended. Each test then follows the advice. */
import { EventEmitter } from 'node:events';
import { describe, expect, it } from 'vitest';
import { joined, outside } from '../src/index.ts';
import { invoice, placed, useBilling } from './billing.testkit.ts';

const setUp = useBilling();
const code = 'SENDONCE_LATE_WORK';

/** Runs `scenario`, whose `track` publishes only after the scenario has ended. Returns each `track`'s result, and the warnings. */
async function outcomeOf(options, scenario) {
  const service = await setUp('Postgres', options);
  const ended = Promise.withResolvers();
  const tracked = [];
  const publish = () => service.sendonce.publish(invoice('seen')).then(() => 'sent');
  const track = () =>
    void tracked.push(ended.promise.then(publish).catch((error) => `${error.code}: ${error.message}`));
  await scenario({ ...service, track });
  ended.resolve();
  const results = await Promise.all(tracked);
  const said = service.logs.filter((entry) => entry.code === code).map(({ message }) => message);
  return { results, said, reasons: service.sendonce.health().reasons };
}

const healthy = (results) => ({ results, said: [], reasons: [] });
const refused = (pattern, ...rest) => ({
  results: [expect.stringMatching(new RegExp(`^TRANSACTION_CLOSED: ${pattern}`)), ...rest],
  said: [expect.stringMatching(new RegExp(`^${pattern}`))],
  reasons: [expect.stringContaining(code)],
});

describe('a listener that a failing transaction fires', () => {
  const firing =
    (add) =>
    async ({ sendonce, track }) => {
      const response = new EventEmitter();
      await add(response, track);
      const failing = sendonce.transaction(() => response.emit('finish') && Promise.reject(new Error('sold out')));
      await expect(failing).rejects.toThrow('sold out');
    };

  it('is refused although it was added in outside, and is told to call outside itself', async () => {
    const outcome = await outcomeOf(
      {},
      firing((response, track) => outside(() => response.on('finish', track))),
    );
    expect(outcome).toEqual(refused('.*failed.*listener'));
    expect(outcome.said[0]).toContain('call outside() inside the listener');
    expect(outcome.said[0]).not.toMatch(/isolationLevel|rerunHandlers/);
  });

  it('publishes if it calls outside', async () => {
    const scenario = firing((response, track) => response.on('finish', () => outside(track)));
    expect(await outcomeOf({}, scenario)).toEqual(healthy(['sent']));
  });
});

describe.each([
  ['a handler', ({ deliver }, handle) => deliver(placed, { handle })],
  ['a sendonce.transaction', ({ sendonce }, work) => sendonce.transaction(work)],
])('late work of %s that asks for a stricter isolation level', (_, run) => {
  const scenario = (service) =>
    run(service, async () => {
      service.track();
      await joined(service.postgres).query('BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1; COMMIT');
    });

  it('is told to set store.isolationLevel, and hears of no failure', async () => {
    const pattern = '(?!.*failed).*stricter isolation level.*store\\.isolationLevel';
    expect(await outcomeOf({}, scenario)).toEqual(refused(pattern, 'sent'));
  });

  it('runs once and publishes with that option', async () => {
    expect(await outcomeOf({ store: { isolationLevel: 'serializable' } }, scenario)).toEqual(healthy(['sent']));
  });
});

describe('late work of a run that rerunHandlers rolls back', () => {
  const scenario =
    (wrap) =>
    ({ deliver, track }) =>
      deliver(placed, { handle: () => wrap(track) });

  it('is told of rerunHandlers, and hears of no failure', async () => {
    const outcome = await outcomeOf(
      { rerunHandlers: true },
      scenario((work) => work()),
    );
    expect(outcome).toEqual(refused('(?!.*failed).*rolled back by rerunHandlers.*outside\\(', 'sent'));
  });

  it('publishes in outside', async () => {
    expect(await outcomeOf({ rerunHandlers: true }, scenario(outside))).toEqual(healthy(['sent', 'sent']));
  });
});
