import { expect, it, vi } from 'vitest';
import type { Row, ServerAnswer } from '../model/statement.ts';
import { type BackendIds, BackendSearch, SilenceWatch } from './silent-connections.ts';

const ours: Row = { pid: '7', is_hidden: 'false', login: 'app', own_login: 'app', transaction_ms: '10000' };
const hidden: Row = { ...ours, is_hidden: 'true', transaction_ms: null };
const ids: BackendIds = { reported: 7, given: 7, login: 'app' };
const answer = (rows: Row[], more = {}): ServerAnswer => ({ rows, isStandby: false, isDirect: true, ...more });

it.each<[string, ServerAnswer, Partial<BackendIds>, boolean | null]>([
  ['a standby', answer([], { isStandby: true }), {}, null],
  ['an idle session with the same ID', answer([{ ...ours, transaction_ms: null }]), {}, false],
  ['a new transaction with the same ID', answer([{ ...ours, transaction_ms: '20' }]), {}, false],
  ['another role’s session with the same ID', answer([{ ...hidden, login: 'other' }]), {}, false],
  ['our session under the pool’s former login', answer([{ ...hidden, own_login: 'new' }]), {}, true],
  ['our session under a pooler’s login', answer([ours]), { login: 'given to the pooler' }, true],
  ['another ID than the connection was given', answer([ours]), { reported: null, given: 8 }, false],
  ['any ID, behind a pooler', answer([ours], { isDirect: false }), { reported: null, given: 8 }, true],
])('the search for a backend meets %s', async (_, given, own, expected) => {
  expect(await new BackendSearch(async () => [given]).finds({ ...ids, ...own }, 10_000)).toBe(expected);
});

it('slow statements share one question', async () => {
  const inspect = vi.fn(async () => [answer([ours])]);
  const search = new BackendSearch(inspect);
  await Promise.all([search.finds(ids, 10_000), search.finds(ids, 10_000)]);
  expect(inspect).toHaveBeenCalledOnce();
});

it('a connection is dead only after two misses with neither progress nor a find between them', async () => {
  let progress = 0;
  const [findsBackend, onDead] = [vi.fn(async () => false), vi.fn()];
  const watch = new SilenceWatch({ progress: () => progress, findsBackend, onDead });
  const check = async (times: number): Promise<void> => {
    for (let done = 0; done < times; done++) await watch.check();
  };
  await check(2);
  findsBackend.mockResolvedValueOnce(true);
  await check(2);
  findsBackend.mockImplementationOnce(async () => ++progress < 0);
  await check(3);
  expect(onDead).not.toHaveBeenCalled();
  await check(1);
  expect(onDead).toHaveBeenCalledOnce();
});
