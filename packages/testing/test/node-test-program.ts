/** The ORM set-ups under node:test, which also shows that nothing keeps the process alive after `close()`. */
import { after, before, beforeEach, describe, test } from 'node:test';
import { createTestBed } from '../src/index.ts';
import { checkParallelRoutes, type Orm, orms, startService, topics } from './orms.testkit.ts';

const bed = createTestBed({ topics });
beforeEach(bed.reset);
after(bed.close);

for (const [name, open] of Object.entries(orms)) {
  describe(name, () => {
    let pool: Awaited<ReturnType<typeof bed.database>>;
    let orm: Orm;
    before(async () => {
      pool = await bed.database();
      orm = await open(pool, true);
    });
    after(() => bed.reset().then(() => orm.end?.()));
    for (const rerunHandlers of [false, true])
      test('parallel routes commit or roll back with their events', async () =>
        checkParallelRoutes(bed, orm, await startService(bed, pool, orm, rerunHandlers)));
  });
}
