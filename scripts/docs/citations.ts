/** A rule's number in a source or a document: C9, D1. Ranges of characters (`A-Z0-9`), times (`T00:00`) and the V8 engine are none. */
const citation = /(?<![\w-])(?!V8|T00)[A-Z]\d{1,2}(?![\w-])/g;

/** The numbers that docs/internals/rules.md explains: the bold beginnings of its paragraphs. */
function explainedRules(rulesPage: string): string[] {
  return [...rulesPage.matchAll(/^\*\*([A-Z]\d{1,2}) /gm)].map(([, rule]) => rule!);
}

/** Known failures are listed beside their tests, as ` * P1: what happened (source)`. Such a line cites nothing. */
const knownFailure = /^ \* ([PR]\d{1,2}): .+\)$/gm;

export interface SourceText {
  readonly path: string;
  readonly text: string;
}

/** What is wrong between the rules and those who cite them: numbers that nobody explains, and rules that no test names. */
export function citationProblems(rulesPage: string, sources: readonly SourceText[]): string[] {
  const listed = sources.flatMap(({ text }) => [...text.matchAll(knownFailure)].map(([, rule]) => rule!));
  const explained = new Set([...explainedRules(rulesPage), ...listed]);
  const untested = new Set(explained);
  const problems: string[] = [];
  for (const { path, text } of sources) {
    const isTest = /\.test(kit)?\.ts$|\/testing\//.test(path);
    for (const [index, line] of text.replaceAll(knownFailure, '').split('\n').entries()) {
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

/** Editors show the docstrings of built declarations to users, to whom a rule's number says nothing. Line comments are not shipped there. */
export function shippedCitationProblems(declarations: readonly SourceText[]): string[] {
  return declarations.flatMap(({ path, text }) =>
    (text.match(/\/\*\*[\s\S]*?\*\//g) ?? [])
      .flatMap((docstring) => docstring.match(citation) ?? [])
      .map((rule) => `${path}: a docstring cites ${rule}; say the fact in words, and cite the rule in a // comment`),
  );
}
