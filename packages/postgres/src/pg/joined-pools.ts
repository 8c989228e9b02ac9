import { sharedInVersion } from '../model/copies.ts';

const joinedPools = sharedInVersion('joined pools', { all: new WeakSet<object>(), count: 0 });

export function noteJoinedPool(pool: object): void {
  if (!joinedPools.all.has(pool)) joinedPools.count++;
  joinedPools.all.add(pool);
}

export function hasOtherJoinedPool(pool: object): boolean {
  return joinedPools.count > Number(joinedPools.all.has(pool));
}
