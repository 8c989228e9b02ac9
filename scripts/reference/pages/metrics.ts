import { type Docstring, docstringAt } from '../docstrings.ts';
import { bodyOf } from '../entries.ts';
import { code, linkTo, type Page, type Report, table } from '../markdown.ts';
import { locationOf, nameOf, type ParsedFile, stringOf, walk } from '../sources.ts';

export interface Metric {
  readonly name: string;
  readonly unit: string;
  readonly description: string;
  readonly labels?: readonly string[];
}

/** The constants of the catalogue, by their names. */
export type Catalogue = Readonly<Record<string, Readonly<Record<string, Metric>>>>;

const cataloguePath = 'packages/otel/src/metrics/catalogue.ts';

export function metricsPage(files: readonly ParsedFile[], catalogue: Catalogue, report: Report): Page {
  for (const file of files) reportUncatalogued(file, report);
  const docstrings = docstringsOf(files.find(({ path }) => path === cataloguePath)!);
  const headingOf = (kind: string): string => `${kind[0]!.toUpperCase()}${kind.slice(1)}`;
  const kinds = new Intl.ListFormat('en-GB').format(Object.keys(catalogue).map((kind) => linkTo(kind)));
  return {
    origin: cataloguePath,
    blocks: [
      '# Metrics',
      `[\`sendonce/otel\`](observability.md) records these ${kinds}.`,
      ...Object.entries(catalogue).flatMap(([kind, metrics]) => {
        const noted = Object.entries(metrics).map(([key, metric]) => ({
          ...metric,
          note: docstrings.get(`${kind}.${key}`)!,
        }));
        const rows = noted.map(({ name, unit, labels = [], description, note }) => [
          note.text === '' ? code(name) : linkTo(code(name)),
          code(unit),
          labels.map(code).join(', '),
          description,
        ]);
        return [
          `## ${headingOf(kind)}`,
          ...bodyOf(docstrings.get(kind)!),
          table(['Metric', 'Unit', 'Attributes', 'Meaning'], rows),
          ...noted.flatMap(({ name, note }) => (note.text === '' ? [] : [`### ${code(name)}`, ...bodyOf(note)])),
        ];
      }),
    ],
  };
}

/** The docstrings of a file's exported objects, as `name`, and of their properties, as `name.property`. */
function docstringsOf(file: ParsedFile): Map<string, Docstring> {
  const docstrings = new Map<string, Docstring>();
  for (const statement of file.program.body) {
    if (statement.type !== 'ExportNamedDeclaration' || statement.declaration?.type !== 'VariableDeclaration') continue;
    const name = nameOf(statement.declaration.declarations[0]!.id)!;
    docstrings.set(name, docstringAt({ file, start: statement.start }));
    walk(statement, (node) => {
      if (node.type === 'Property')
        docstrings.set(`${name}.${nameOf(node.key)}`, docstringAt({ file, start: node.start }));
    });
  }
  return docstrings;
}

/** A metric that is created with a literal name would be missing from the page. */
function reportUncatalogued(file: ParsedFile, report: Report): void {
  walk(file.program, (node) => {
    if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return;
    const name = stringOf(node.arguments[0]);
    if (name !== undefined && /^create\w*(Counter|Gauge|Histogram)$/.test(nameOf(node.callee.property) ?? ''))
      report(`${locationOf(file, node.start)}: the metric ${name} is not in the catalogue`);
  });
}
