/** PGlite for an example's process, which starts from saved empty data as it does in all other tests. */
import { PGlite as Original } from '@electric-sql/pglite';
import { withQuickStart } from '@sendonce/test-services/pglite';

export const PGlite: typeof Original = await withQuickStart(Original);
