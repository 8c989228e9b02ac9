/** `npm run report -w tests/chaos`: writes a summary of tests/chaos/results.jsonl into docs/internals/benchmarks.md, between its marks. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readResults } from './results.ts';
import { replaceBetweenMarks, summaryTable } from './tables.ts';

const results = join(import.meta.dirname, 'results.jsonl');
const page = join(import.meta.dirname, '..', '..', 'docs/internals/benchmarks.md');
const table = summaryTable(readResults(readFileSync(results, 'utf8')));
writeFileSync(page, replaceBetweenMarks(readFileSync(page, 'utf8'), table));
