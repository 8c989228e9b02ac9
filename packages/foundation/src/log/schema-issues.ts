import { masked } from './masked.ts';

const issuesMax = 10;

interface Issue {
  readonly message?: unknown;
  readonly path?: unknown;
}

/** The issues that a Standard Schema has found, in one line, without the rejected values. */
export function issuesText(issues: readonly unknown[]): string {
  const texts = issues.slice(0, issuesMax).map((issue) => {
    const { message = issue, path }: Issue = Object(issue);
    const keys = Array.isArray(path) ? Array.from(path, (segment) => String(segment?.key ?? segment)) : [];
    const text = masked(String(message));
    return keys.length === 0 ? text : `${keys.join('.')}: ${text}`;
  });
  if (issues.length > issuesMax) texts.push(`and ${issues.length - issuesMax} more`);
  return texts.join('; ');
}
