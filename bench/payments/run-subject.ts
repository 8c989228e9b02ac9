/** One service of the whole path in a process, which measures when `main.ts` asks. */
import { serveTurns } from '../side-by-side/turns.ts';
import { Load, type Turn } from './load.ts';
import { businessTables } from './service.ts';
import { setUp } from './setup.ts';
import { subjects } from './subjects.ts';

/** A turn, after which the service stores `addKeys` more keys, or with `keysPerTable` gives its database a history. */
export type Request = Turn & { readonly addKeys?: number; readonly keysPerTable?: number };

const { name, observer, meter, ...parts } = await setUp(businessTables);
const load = new Load(observer, meter, parts.lines ?? 0);
const service = await subjects[name]!({ ...parts, book: load.book });
await serveTurns(async (request: Request) => {
  const figures = await load.measure(service, request);
  if (request.addKeys) await service.addKeys(request.addKeys);
  if (request.keysPerTable) await service.age(request.keysPerTable);
  return figures;
});
