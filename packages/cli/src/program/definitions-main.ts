/** A program that loads the module in its argument, and sends the place of each topic's type to its parent. */

import type { Loaded } from '../dev/definitions.ts';
import { clauseOf } from '../model/error-clause.ts';
import { loadConfig } from './config-file.ts';

process.on('disconnect', () => process.exit());
const loaded: Loaded = await loadConfig(process.argv[2]!).then(
  ({ typePlaces = [] }) => ({ places: [...typePlaces] }),
  (error: unknown) => ({ error: clauseOf(error) }),
);
process.send!(loaded, () => process.exit());
