/** A TypeScript code block of a Markdown file. */
export interface DocExample {
  /** The code, between its hidden setup and its hidden check. */
  readonly code: string;
  /** Line of the block's first line of code in the Markdown file, from 1. */
  readonly line: number;
  /** Lines of `code` that come before the block's own: its hidden setup. */
  readonly setupLines: number;
  /** How a test runs it. It must end by itself, without an error or a warning. */
  readonly runs: 'never' | 'alone' | 'with services';
}

/**
 * Finds the TypeScript blocks (fenced with ```ts or ```typescript). HTML comments directly above a block, which a reader of the page
 * does not see, can say:
 *
 * - `<!-- run -->`: run it in the tests.
 * - `<!-- run: services -->`: run it with an empty Kafka at `localhost:9092` and KAFKA_BROKERS, an empty database in the PG
 *   variables, and an empty Redis at REDIS_URL. Its hidden code can use `services`, which is `example-services.ts`.
 * - `<!-- check … -->`: code that is put after it, to assert its effect and close what it leaves running.
 * - `<!-- setup … -->`: code that the block takes for granted (imports, declarations), put in front of it.
 */
export function examplesOf(markdown: string): DocExample[] {
  const lines = markdown.split('\n');
  const examples: DocExample[] = [];
  let comments: string[] = [];
  for (let index = 0; index < lines.length; index += 1) {
    const line = lines[index]!;
    if (line.startsWith('<!--')) {
      const start = index;
      while (index < lines.length - 1 && !lines[index]!.includes('-->')) index += 1;
      const text = lines.slice(start, index + 1).join('\n');
      comments.push(text.slice('<!--'.length, text.lastIndexOf('-->')).trim());
      continue;
    }
    const fence = line.match(/^(`{3,})\s*(\w*)/);
    if (fence === null) {
      if (line.trim() !== '') comments = [];
      continue;
    }
    const start = index + 1;
    index = start;
    while (index < lines.length && !lines[index]!.startsWith(fence[1]!)) index += 1;
    if (/^(ts|typescript)$/.test(fence[2]!)) {
      const setup = hiddenLines(comments, 'setup');
      const code = [...setup, ...lines.slice(start, index), ...hiddenLines(comments, 'check')];
      examples.push({
        code: `${code.join('\n')}\n`,
        line: start + 1,
        setupLines: setup.length,
        runs: comments.includes('run: services') ? 'with services' : comments.includes('run') ? 'alone' : 'never',
      });
    }
    comments = [];
  }
  return examples;
}

function hiddenLines(comments: readonly string[], name: string): string[] {
  const comment = comments.find((each) => each.startsWith(name));
  return comment === undefined ? [] : comment.slice(name.length).trim().split('\n');
}

/** Returns the file name in a block's first line, such as `// name.ts`. */
export function nameOf(code: string): string | undefined {
  return /^\/\/ (\S+\.ts)\n/.exec(code)?.[1];
}

/** The manual imports from the `sendonce` package, which is assembled from the workspaces. */
export function withWorkspaceImports(code: string): string {
  return code.replaceAll(
    /(\b(?:from |import |import\(|require\()(['"]))sendonce(\/[^'"]+)?\2/g,
    (_, start: string, quote: string, path = '/client') => `${start}@sendonce${path}${quote}`,
  );
}

/** Turns `file.ts(12,3): error …` of the extracted file into the line in the Markdown file. */
export function lineInMarkdown(example: DocExample, extractedLine: number): number {
  return example.line + Math.max(0, extractedLine - 1 - example.setupLines);
}
