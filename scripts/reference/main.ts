/**
 * `npm run reference -w scripts`: checks that the look-up pages in docs/reference are what their sources generate, and that those sources
 * are complete. It does the same for the changelog's section *Unreleased*, whose sources are the changesets. `--update` writes
 * them. Each file in `pages` builds one kind of them, without any I/O.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, posix } from 'node:path';
import { readChangesets } from '@changesets/read';
import { producerEvidence } from '../../packages/otel/prometheus/producer-evidence.ts';
import { counters, gauges, histograms } from '../../packages/otel/src/metrics/catalogue.ts';
import { servedApis } from '../../packages/transport-memory/src/wire/served-apis.ts';
import { isTestCode } from '../boundaries/rules.ts';
import { anchorOf, headingTextsOf } from '../docs/links.ts';
import { withUnreleased } from '../release/version-texts.ts';
import { listFiles, publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { codeProblemsIn, codeSectionsOf } from './codes.ts';
import { withLinks } from './cross-links.ts';
import { readDefaults, readHelp } from './evaluated.ts';
import { limitsOf } from './limits.ts';
import { type Page, type Report, textOf } from './markdown.ts';
import { cliPage } from './pages/cli.ts';
import { clientPage } from './pages/client.ts';
import { errorsPage } from './pages/errors.ts';
import { eventSections, eventsPage } from './pages/events.ts';
import { limitsPage } from './pages/limits.ts';
import { metricsPage } from './pages/metrics.ts';
import { optionLayout } from './pages/option-layout.ts';
import { optionPages } from './pages/options.ts';
import { protocolPage } from './pages/protocol.ts';
import { type ParsedFile, parse } from './sources.ts';
import { Types } from './types.ts';

function read(path: string): string | undefined {
  const file = join(repositoryRoot, path);
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}

function keepCurrent(path: string, text: string): void {
  if (text === read(path)) return;
  if (process.argv.includes('--update')) writeFileSync(join(repositoryRoot, path), text);
  else report(`${path}: differs from its sources; run npm run reference -w scripts -- --update`);
}

function readSources(): ParsedFile[] {
  return publishedWorkspaces().flatMap(({ folder, manifest }) => {
    const entryPoints = Object.values(manifest.exports ?? {}).map((target) =>
      posix.join(folder, typeof target === 'string' ? target : (target['@sendonce/source'] ?? '')),
    );
    // The alerts and the dashboard are built from sources of their own, which have limits too.
    return listFiles(folder, '{src,prometheus,dashboards}/**/*.{ts,tsx}')
      .filter((path) => !isTestCode(posix.relative(folder, path)))
      .map((path) =>
        parse({ packageName: basename(folder), path, text: read(path)!, isEntryPoint: entryPoints.includes(path) }),
      );
  });
}

const problems = new Set<string>();
const report: Report = (problem) => problems.add(problem);

const files = readSources();
const types = new Types(files);
const errors = codeSectionsOf(types.get('foundation/ErrorCode'), report);
const warnings = codeSectionsOf(types.get('foundation/WarningCode'), report);
const codes = new Set([...errors, ...warnings].flatMap((section) => section.codes.map(({ name }) => name)));
codeProblemsIn(files, codes).forEach(report);

const pages: Readonly<Record<string, Page>> = {
  ...optionPages(types, optionLayout, readDefaults(), report),
  events: eventsPage(types, eventSections, report),
  client: clientPage(types, report),
  errors: errorsPage(types, errors, warnings),
  cli: cliPage(readHelp()),
  metrics: metricsPage(files, { counters, histograms, gauges }, report),
  protocol: protocolPage([...servedApis.values()], producerEvidence),
  limits: limitsPage(files.flatMap((file) => limitsOf(file, report))),
};
const drafts = new Map(Object.entries(pages).map(([name, page]) => [`docs/reference/${name}.md`, textOf(page)]));

for (const [path, draft] of drafts) {
  const { text, dead } = withLinks(draft, path, { codes, pageAt: (target) => drafts.get(target) ?? read(target) });
  for (const reference of dead)
    report(`${files.find((file) => file.text.includes(reference))?.path ?? path}: ${reference} leads nowhere`);
  for (const [anchor, headings] of Map.groupBy(headingTextsOf(text), anchorOf))
    if (headings.length > 1) report(`${path}: several headings have the anchor ${anchor}`);
  keepCurrent(path, text);
}
keepCurrent('CHANGELOG.md', withUnreleased(read('CHANGELOG.md')!, await readChangesets(repositoryRoot)));

for (const problem of problems) console.error(problem);
if (problems.size > 0) process.exitCode = 1;
else console.log(`the ${drafts.size} generated pages of the reference are complete and current`);
