import { type IOType, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { ConfigError } from '@sendonce/foundation';
import type { Environment } from '../command-line/connection.ts';
import type { ConfigOrigin, Defined, DevConfig, Loaded } from '../model/defined.ts';
import { versionOf } from './file-version.ts';
import { programArguments } from './programs.ts';

/**
 * Another process loads the module, since it may create a client, which would then run beside the service for as long as `dev` does, with the
 * code of before the first edit.
 */
async function load(
  origin: ConfigOrigin,
  inherited: Environment,
  output: IOType,
  interrupt: AbortSignal | undefined,
): Promise<DevConfig> {
  const { file, folder, variables } = origin;
  let loaded: Loaded = {
    places: [],
    versions: { [file]: versionOf(file) },
    error: `Cannot load --config ${file}: its process has ended first`,
  };
  const child = spawn(process.execPath, [...programArguments('definitions'), file], {
    cwd: folder,
    env: { ...inherited, ...variables },
    stdio: ['ignore', output, output, 'ipc'],
    signal: interrupt,
    killSignal: 'SIGKILL',
  });
  child.on('message', (message: Loaded) => (loaded = message));
  await once(child, 'close');
  return { ...loaded, origin };
}

function hasTsx(): boolean {
  try {
    return createRequire(resolve('package.json')).resolve('tsx') !== '';
  } catch {
    return false;
  }
}

/** Finds the topic definitions in the module of `--config`. TypeScript that Node cannot run is tried again with the project's tsx. */
export async function loadDevConfig(
  config: string,
  inherited: Environment,
  set: Readonly<Record<string, string>>,
  interrupt: AbortSignal,
): Promise<DevConfig> {
  const loadWith = (options: string): Promise<DevConfig> => {
    const variables = { ...set, NODE_OPTIONS: `${inherited.NODE_OPTIONS ?? ''}${options}` };
    return load({ file: resolve(config), folder: process.cwd(), variables }, inherited, 'inherit', interrupt);
  };
  let loaded = await loadWith('');
  if (loaded.error !== undefined && /\.[cm]?ts$/.test(config) && hasTsx()) loaded = await loadWith(' --import=tsx');
  if (loaded.error !== undefined) throw new ConfigError(loaded.error, ['--config']);
  return loaded;
}

export function definedIn({ origin, places }: DevConfig): Record<string, Defined> {
  return Object.fromEntries(places.map(([topic, place]) => [topic, { ...origin, place }]));
}

export function isEdited({ versions }: DevConfig): boolean {
  return Object.entries(versions).some(([path, version]) => versionOf(path) !== version);
}

/** Loads a module again. One that has been deleted defines nothing, and one that fails keeps its earlier definitions beside the error. */
export async function reload({ origin, places }: DevConfig, interrupt: AbortSignal | undefined): Promise<DevConfig> {
  if (!existsSync(origin.file)) return { origin, places: [], versions: { [origin.file]: versionOf(origin.file) } };
  const loaded = await load(origin, process.env, 'ignore', interrupt);
  return loaded.error === undefined ? loaded : { ...loaded, places };
}
