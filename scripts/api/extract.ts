import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix, relative } from 'node:path';
import { CompilerState, Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor';
import { publishedWorkspaces, repositoryRoot, type Workspace } from '../workspaces.ts';

export interface EntryPoint {
  readonly folder: string;
  /** What users import, such as `@sendonce/producer-core/testing`. */
  readonly specifier: string;
  /** Absolute paths of the built files. */
  readonly declarations: string;
  readonly module: string;
}

function entryPointsOf({ folder, manifest }: Workspace): EntryPoint[] {
  return Object.entries(manifest.exports ?? {}).flatMap(([subpath, target]) => {
    if (typeof target === 'string') return [];
    return {
      folder,
      specifier: posix.join(manifest.name, subpath),
      declarations: join(
        repositoryRoot,
        folder,
        typeof target.types === 'string' ? target.types : target.types.default,
      ),
      module: join(repositoryRoot, folder, target.default),
    };
  });
}

export const entryPoints = (): EntryPoint[] => publishedWorkspaces().flatMap(entryPointsOf);

/** One program for all entry points: loading it takes most of the time. */
let compilerState: CompilerState | undefined;

/** An entry point's API as one self-contained declaration file. */
export function extract({ folder, declarations }: EntryPoint): string {
  const scratch = mkdtempSync(join(tmpdir(), 'sendonce-api-'));
  const rollup = join(scratch, 'rollup.d.ts');
  try {
    runExtractor(folder, declarations, rollup);
    return readFileSync(rollup, 'utf8');
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

function runExtractor(folder: string, declarations: string, rollup: string): void {
  if (!existsSync(declarations))
    throw new Error(`${relative(repositoryRoot, declarations)} is missing: run npm run build first`);
  const projectFolder = join(repositoryRoot, folder);
  const quiet = { default: { logLevel: ExtractorLogLevel.None } };
  const config = ExtractorConfig.prepare({
    configObject: {
      projectFolder,
      mainEntryPointFilePath: declarations,
      newlineKind: 'lf',
      compiler: {
        overrideTsconfig: {
          compilerOptions: {
            target: 'ES2023',
            lib: ['ES2024', 'ESNext.Disposable'],
            module: 'NodeNext',
            moduleResolution: 'NodeNext',
            strict: true,
            skipLibCheck: true,
            types: ['node'],
          },
          files: entryPoints().map((entry) => entry.declarations),
        },
      },
      apiReport: { enabled: false },
      docModel: { enabled: false },
      dtsRollup: { enabled: true, untrimmedFilePath: rollup },
      tsdocMetadata: { enabled: false },
      messages: {
        extractorMessageReporting: quiet,
        tsdocMessageReporting: quiet,
        compilerMessageReporting: { default: { logLevel: ExtractorLogLevel.Error } },
      },
    },
    configObjectFullPath: undefined,
    packageJsonFullPath: join(projectFolder, 'package.json'),
  });
  const errors: string[] = [];
  compilerState ??= CompilerState.create(config);
  Extractor.invoke(config, {
    compilerState,
    localBuild: true,
    messageCallback: (message) => {
      message.handled = true;
      if (message.logLevel === ExtractorLogLevel.Error) errors.push(message.text);
    },
  });
  if (errors.length > 0) throw new Error(`${folder}: ${errors.join('; ')}`);
}
