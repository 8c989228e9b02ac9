import { join } from 'node:path';
import { manifestIn } from '@sendonce/testing/internal';
import { expect, test } from 'vitest';

test.for(['.', 'packages/client', 'packages/transport-kafka', 'packages/kafkajs'])(
  'the manifest in %s tells dev that the package refuses real servers',
  (folder) => {
    expect(manifestIn(join(import.meta.dirname, '../../../..', folder))).toMatchObject({ sendonce: { dev: true } });
  },
);
