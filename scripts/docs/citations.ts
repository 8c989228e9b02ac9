/** A rule's number in a source or a document: C9, D1. Ranges of characters (`A-Z0-9`), times (`T00:00`) and the V8 engine are none. */
const citation = /(?<![\w-])(?!V8|T00)[A-Z]\d{1,2}(?![\w-])/g;

/** The numbers that docs/internals/rules.md explains: the bold beginnings of its paragraphs, and the first column of its tables. */
export function explainedRules(rulesPage: string): Set<string> {
  return new Set([...rulesPage.matchAll(/^(?:\*\*|\| )([A-Z]\d{1,2}) /gm)].map(([, rule]) => rule!));
}

export interface SourceText {
  readonly path: string;
  readonly text: string;
}

/** What is wrong between the rules and those who cite them: numbers that nobody explains, and rules that no test names. */
export function citationProblems(rulesPage: string, sources: readonly SourceText[]): string[] {
  const explained = explainedRules(rulesPage);
  const untested = new Set(explained);
  const problems: string[] = [];
  for (const { path, text } of sources) {
    const isTest = /\.test(kit)?\.ts$|\/testing\//.test(path);
    for (const [index, line] of text.split('\n').entries()) {
      for (const [rule] of line.matchAll(citation)) {
        if (isTest) untested.delete(rule);
        if (!explained.has(rule))
          problems.push(`${path}:${index + 1}: cites ${rule}, which docs/internals/rules.md does not explain`);
      }
    }
  }
  for (const rule of untested)
    problems.push(`docs/internals/rules.md: no test cites ${rule}, so nothing shows that it is kept`);
  return problems;
}
