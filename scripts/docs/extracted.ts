import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { listFiles, listWorkspaces, repositoryRoot } from '../workspaces.ts';
import { type DocExample, examplesOf, withWorkspaceImports } from './examples.ts';

const services = fileURLToPath(import.meta.resolve('./example-services.ts'));

/** The Markdown files that people read, from the repository's root. */
export function markdownFiles(): string[] {
  return listFiles(
    '.',
    '{*.md,docs/**/*.md,examples/*/*.md,bench/**/*.md,packages/*/*.md,packages/*/docs/**/*.md,apps/*/*.md,apps/*/docs/**/*.md,tests/*.md,tests/*/*.md}',
  );
}

export interface ExtractedExample {
  readonly example: DocExample;
  /** The Markdown file, from the repository's root. */
  readonly markdown: string;
  /** Where the example was written, an absolute path. */
  readonly file: string;
}

/**
 * Writes the TypeScript examples of every Markdown file into a folder that git ignores, inside the package that the file belongs to, so that
 * imports resolve as they would for its reader. Other examples can import one whose first line is `// name.ts`. Returns them in the
 * files' order.
 */
export function extractExamples(folderName: string): ExtractedExample[] {
  const folders = ['.', ...listWorkspaces().map(({ folder }) => folder)];
  for (const folder of folders)
    rmSync(join(repositoryRoot, folder, '.cache', folderName), { recursive: true, force: true });
  return markdownFiles().flatMap((markdown) => {
    const owner = folders.findLast((folder) => markdown.startsWith(`${folder}/`)) ?? '.';
    const name = markdown
      .slice(owner === '.' ? 0 : owner.length + 1)
      .replaceAll('/', '-')
      .replace(/\.md$/, '');
    const target = join(repositoryRoot, owner, '.cache', folderName);
    return examplesOf(readFileSync(join(repositoryRoot, markdown), 'utf8')).map((example) => {
      mkdirSync(target, { recursive: true });
      const file = join(target, `${name}-line-${example.line}.ts`);
      // Imports are hoisted, so this one shifts no line.
      const last = example.runs === 'with services' ? `import * as services from '${relative(target, services)}';` : '';
      writeFileSync(file, `${withWorkspaceImports(example.code)}${last}export {};\n`);
      const [, ownName] = /^\/\/ ([\w-]+\.ts)\n/.exec(example.code) ?? [];
      if (ownName !== undefined) copyFileSync(file, join(target, ownName));
      return { example, markdown, file };
    });
  });
}
