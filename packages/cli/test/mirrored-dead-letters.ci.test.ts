import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { describe, expect, test } from 'vitest';
import { sendonce } from './command.testkit.ts';
import { mirroredDeadLetters } from './mirrored-dead-letters.testkit.ts';
import { startUi } from './ui.testkit.ts';

describe.each([
  ['without the resolutions topic', false],
  ['with a copy of the resolutions topic', true],
])('in a mirror %s', (_, copiesResolutions) => {
  test('dead letters keep their unknown state until a run with --unknown resolves them, once', async () => {
    const { mirror } = await mirroredDeadLetters({ copiesResolutions });
    expect(await mirror.listed()).toEqual(['a unknown', 'b unknown', 'c unknown', 'd open']);
    expect(await mirror.listed('replay --dry-run --accept unread,twice')).toEqual(['d']);

    expect(await mirror.run('replay --accept unread')).toMatchObject({
      code: 2,
      err: expect.stringContaining('[twice]'),
    });
    const plain = await mirror.run('replay --accept unread --accept twice');
    expect(plain).toMatchObject({ code: 3, err: expect.stringContaining('--unknown') });
    expect(plain.err).not.toContain('was deleted');
    expect(await mirror.listed('list --all')).toEqual(['a unknown', 'b unknown', 'c unknown', 'd replayed']);

    for (const filter of ['--key b', '--key b', '--key a'])
      expect((await mirror.run(`replay --unknown --accept unread ${filter}`)).code).toBe(0);
    expect(mirror.replayed()).toEqual(['d', 'b', 'a']);
    expect(await mirror.listed()).toEqual(['c unknown']);
    await mirror.run('discard --unknown --force');
    expect(await mirror.run('list')).toEqual({ code: 0, out: '', err: 'Listed 0 of 0 messages.\n' });
  });

  test('--unknown leaves the open dead letters alone', async () => {
    const { mirror } = await mirroredDeadLetters({ copiesResolutions });
    expect(await mirror.listed('discard --unknown --dry-run')).toEqual(['a unknown', 'b unknown', 'c unknown']);
    await mirror.run('discard --unknown --force');
    expect(await mirror.listed()).toEqual(['d']);
  });
});

test('no dead letter is of unknown state in the cluster that has recorded the resolutions', async () => {
  const { source } = await mirroredDeadLetters();
  expect(await source.run('list')).toMatchObject({ code: 0, err: 'Listed 3 of 3 messages.\n' });
  expect((await source.run('replay --unknown')).code).toBe(0);
  expect(await source.listed()).toEqual(['a', 'b', 'd']);
});

test.each([0n, 1n, 9n])(
  'list warns that open dead letters may be resolved, at a translated offset of %s',
  async (translatedOffset) => {
    const { mirror } = await mirroredDeadLetters({ translatedOffset });
    expect(await mirror.run('list')).toMatchObject({ code: 3, err: expect.stringContaining('count as open') });
  },
);

test('a user who cannot create the resolutions topic neither replays nor hides dead letters of unknown state', async () => {
  const { mirror } = await mirroredDeadLetters();
  mirror.kafka.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, { api: 'createTopics', times: 1_000 });
  for (const flags of ['--unknown --accept unread', '--accept unread,twice'])
    expect(await mirror.run(`replay ${flags}`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('Cannot create'),
    });
  expect(mirror.replayed()).toEqual([]);
  expect(await mirror.listed()).toEqual(['a unknown', 'b unknown', 'c unknown', 'd open']);
});

test('status counts dead letters of unknown state, and the page says why "Replay all" leaves them', async () => {
  const { mirror } = await mirroredDeadLetters();
  await mirror.run('replay --accept unread,twice');
  const { deadLetters, unknown } = JSON.parse((await sendonce('status --json', mirror.environment)).out);
  expect(unknown).toEqual([]);
  expect(deadLetters).toMatchObject([
    { count: 3, messages: ['a', 'b', 'c'].map((key) => ({ key, state: 'unknown' })) },
  ]);
  await using ui = await startUi(['--allow-changes'], mirror.environment);
  const preview = await fetch(`${ui.url}api/dead-letters/replay/preview?topic=billing.dlq&all`);
  expect(await preview.text()).toContain('unknown state');
});
