import { readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { localLinksOf } from '../docs/links.ts';
import { publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { rewriteUserPages } from './registry-pages.ts';

/** Returns a command's argument as `https://HOST/OWNER/NAME`, without the `.git` or slash that a copied address may end in. */
export function repositoryOf(argument = ''): string {
  const repository = argument.replace(/(\.git)?\/?$/, '');
  // The address is published, so one with a user name or token is refused.
  if (!/^https:\/\/[\w.:-]+(\/[\w.-]+){2}$/.test(repository))
    throw new Error('Say which repository: https://HOST/OWNER/NAME');
  return repository;
}

/** A package's page with links to the repository in place of files: most of those are not in the tarball. `file` is its path from the root. */
export function withRepositoryLinks(markdown: string, file: string, repository: string): string {
  let text = markdown;
  for (const target of new Set(localLinksOf(markdown).map((link) => link.target))) {
    if (target === '') continue;
    const path = posix.join(posix.dirname(file), target);
    const kind = /\.(png|svg|gif)$/.test(path) ? 'raw' : 'blob';
    text = text.replaceAll(`](${target}`, `](${repository}/${kind}/HEAD/${path}`);
  }
  return text;
}

/**
 * Says in each package which repository it comes from, `https://HOST/OWNER/NAME`. npm compares that with where it was built before it signs
 * its provenance, so it is written when it is known: whoever publishes from a copy of their own has another one.
 * Also makes the pages install from npm.
 */
export function prepareForPublication(repository: string): void {
  rewriteUserPages();
  for (const folder of ['', ...publishedWorkspaces().map((workspace) => workspace.folder)]) {
    const manifestFile = join(repositoryRoot, folder, 'package.json');
    const manifest = {
      ...(JSON.parse(readFileSync(manifestFile, 'utf8')) as object),
      // The root, which is the package `sendonce`, is private until now, so that nobody publishes a working tree by mistake.
      private: undefined,
      homepage: `${repository}/tree/HEAD/${folder}#readme`,
      bugs: `${repository}/issues`,
      repository: { type: 'git', url: `git+${repository}.git`, directory: folder || undefined },
    };
    writeFileSync(manifestFile, `${JSON.stringify(manifest, null, 2)}\n`);
    const page = join(repositoryRoot, folder, 'README.md');
    writeFileSync(page, withRepositoryLinks(readFileSync(page, 'utf8'), posix.join(folder, 'README.md'), repository));
  }
}

if (import.meta.main) prepareForPublication(repositoryOf(process.argv[2]));
