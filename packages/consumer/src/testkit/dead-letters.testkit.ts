import { createProducer } from '@sendonce/producer-core';
import { type ReturnParkedOptions, returnParked } from '../index.ts';
import type { SimulatedGroup } from './simulated-group.testkit.ts';

/** Runs `returnParked` on a dead-letter topic of the group's cluster. */
export async function returnFrom(
  { cluster, runtime }: SimulatedGroup,
  topic: string,
  select?: ReturnParkedOptions['select'],
) {
  await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'return' });
  return await returnParked({ transport: cluster.transport(), producer, topic, runtime, select });
}
