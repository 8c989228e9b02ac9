/**
 * Reports how sendonce's tables affect the tools that copy the database. The database does not show whether a subscriber has the tables, or
 * whether a connector excludes them. So these findings are advice, and never change an exit code.
 */
import { publicationRemedy, publicationRisk } from '@sendonce/client/tables';
import { type PostgresFacts, Unknown } from '../model/facts.ts';
import { listed } from '../model/text.ts';
import { type Assessment, checkEach, type Finding, findingOf, ok, skipped } from './finding.ts';

export const publicationsCheck = 'postgres.publications';

export function checkPublications({ publications, tablesWithoutColumns }: PostgresFacts): Finding[] {
  const aboutColumns = assessColumns(tablesWithoutColumns).map((each) => findingOf(publicationsCheck, each));
  if (publications instanceof Unknown)
    return [findingOf(publicationsCheck, skipped(`Could not be read: ${publications.reason}.`, null)), ...aboutColumns];
  const includesOurs: Assessment = {
    ...ok(`Publishes the tables that sendonce creates. ${publicationRisk}`),
    remedy: publicationRemedy,
  };
  const sound = ok('No publication covers all tables, or the schema of sendonce’s tables.');
  return [...checkEach(publicationsCheck, publications, () => includesOurs, sound), ...aboutColumns];
}

export function assessColumns(tablesWithoutColumns: readonly string[]): Assessment[] {
  if (tablesWithoutColumns.length === 0) return [];
  return [
    {
      ...ok(`${listed(tablesWithoutColumns)}: A new Debezium connector fails on a table without columns.`),
      remedy:
        'Before you add a connector, run "sendonce migrate" as the owner of the tables, while no long transaction uses them.',
    },
  ];
}
