import { join } from 'node:path';
import { type OutputOptions, type PreRenderedChunk, rolldown } from 'rolldown';
import { externalExcept } from '../bundle-checks.ts';
import { commonjsOutput } from '../bundle-commonjs.ts';
import { repositoryRoot } from '../workspaces.ts';

/** By output file without its extension, a built module's path from the repository's root. */
type Inputs = Readonly<Record<string, string>>;

const packageOf = ({ moduleIds }: PreRenderedChunk): string =>
  /packages[\\/]([\w-]+)[\\/]dist/.exec(moduleIds.at(-1) ?? '')?.[1] ?? 'shared';

async function bundle(inputs: Inputs, included: RegExp, output: OutputOptions): Promise<void> {
  await using built = await rolldown({
    cwd: repositoryRoot,
    input: Object.fromEntries(Object.entries(inputs).map(([name, file]) => [name, join(repositoryRoot, file)])),
    platform: 'node',
    external: externalExcept(included),
    preserveEntrySignatures: 'strict',
    checks: { emptyImportMeta: false },
  });
  await built.write({
    ...output,
    // A stack trace names the package and the function, and a comment above its line names the source.
    chunkFileNames: (chunk) => `chunks/${packageOf(chunk)}-[hash].${output.format === 'cjs' ? 'cjs' : 'js'}`,
    keepNames: true,
    minifyInternalExports: false,
    // The declarations have them.
    comments: { jsdoc: false },
  });
}

/**
 * Node takes longer to find hundreds of modules than to run them. Entry points share chunks, so each class exists once, and none loads a
 * peer dependency that only another needs.
 */
export async function bundleSdk(dir: string, entryPoints: Inputs, esmOnly: Inputs): Promise<void> {
  // A `#name` stays an import, so that an application's bundler can choose the browser's variant.
  await bundle({ ...entryPoints, ...esmOnly }, /^(\.|@sendonce\/)/, { dir });
  await bundle(entryPoints, /^(\.|#|@sendonce\/)/, { ...commonjsOutput, dir });
}
