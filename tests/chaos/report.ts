/** `npm run report -w tests/chaos`: prints a summary of tests/chaos/results.jsonl, as a Markdown table. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readResults } from './results.ts';
import { summaryTable } from './tables.ts';

console.log(summaryTable(readResults(readFileSync(join(import.meta.dirname, 'results.jsonl'), 'utf8'))));
