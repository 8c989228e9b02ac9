import { expect, it } from 'vitest';
import { type MemoryHolder, SharedMemory } from './shared-memory.ts';

it('the connection that holds the most is closed when the total exceeds the limit; closed ones are not counted', () => {
  const memory = new SharedMemory(100);
  const refused: string[] = [];
  const hold = (name: string, heldBytes: number): MemoryHolder => {
    const holder = { heldBytes, refuse: (reason: string) => void refused.push(`${name}: ${reason}`) };
    memory.update(holder);
    return holder;
  };
  hold('one', 50);
  memory.forget(hold('two', 50));
  const three = hold('three', 50);
  expect(refused).toEqual([]);
  hold('four', 1);
  expect(refused).toEqual([
    "one: the clients' shared memory limit of 100 bytes was exceeded, and this one held the most (50 bytes)",
  ]);
  Object.assign(three, { heldBytes: 10 });
  memory.update(three);
  hold('five', 89);
  expect(refused).toHaveLength(1);
});
