import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { listFiles, listWorkspaces, repositoryRoot } from '../workspaces.ts';
import { type DocExample, examplesOf, nameOf, withWorkspaceImports } from './examples.ts';
import { localLinksOf } from './links.ts';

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
 * imports resolve as they would for its reader. Other examples can import one whose first line is `// name.ts`, or a file of
 * `examples/` that a page links. Returns them in the files' order.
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
    const page = readFileSync(join(repositoryRoot, markdown), 'utf8');
    copyLinkedImports(markdown, page, target);
    return examplesOf(page).map((example) => {
      mkdirSync(target, { recursive: true });
      const file = join(target, `${name}-line-${example.line}.ts`);
      // Imports are hoisted, so this one shifts no line.
      const last = example.runs === 'with services' ? `import * as services from '${relative(target, services)}';` : '';
      writeFileSync(file, `${withWorkspaceImports(example.code)}${last}export {};\n`);
      const ownName = nameOf(example.code);
      if (ownName !== undefined) copyFileSync(file, join(target, ownName));
      return { example, markdown, file };
    });
  });
}

/** Copies the files that a page links and its blocks import. A block of the same name, on any page, takes precedence. */
function copyLinkedImports(markdown: string, page: string, folder: string): void {
  for (const { target } of localLinksOf(page)) {
    const copy = join(folder, basename(target));
    if (!page.includes(`from './${basename(target)}'`) || existsSync(copy)) continue;
    mkdirSync(folder, { recursive: true });
    writeFileSync(copy, withWorkspaceImports(readFileSync(join(repositoryRoot, dirname(markdown), target), 'utf8')));
  }
}
