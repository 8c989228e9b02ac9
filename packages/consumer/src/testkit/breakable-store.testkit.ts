import { type LeaseStore, memoryStore } from '@sendonce/consumer-dedup';

const refused = new Error('connection refused');

/** Returns an in-memory lease store whose claims fail with a connection error while `state.isAway` is true. */
export function breakableStore(store = memoryStore()) {
  const state = { isAway: false };
  const breakable: LeaseStore = {
    kind: 'lease',
    name: 'breakable',
    open: () => store.open(),
    claim: (...request) => (state.isAway ? Promise.reject(refused) : store.claim(...request)),
    renew: (...request) => store.renew(...request),
    complete: (...request) => store.complete(...request),
    release: (...request) => store.release(...request),
  };
  return { state, breakable };
}
