import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { ConfigError } from '@sendonce/foundation';
import type { Environment } from '../command-line/connection.ts';
import type { TypePlace } from '../records/event-type.ts';
import type { Addresses } from './messages.ts';
import { programArguments } from './programs.ts';

export type Loaded = { readonly places: readonly [topic: string, TypePlace][] } | { readonly error: string };

/**
 * Another process loads the module, since it may create a client, which would then run beside the service for as long as `dev` does, with the
 * code of before the first edit.
 */
async function load(config: string, env: Environment, interrupt: AbortSignal): Promise<Loaded> {
  const child = spawn(process.execPath, [...programArguments('definitions'), config], {
    env,
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    signal: interrupt,
    killSignal: 'SIGKILL',
  });
  let loaded: Loaded = { error: `Cannot load --config ${config}: its process has ended first` };
  child.on('message', (message: Loaded) => (loaded = message));
  await once(child, 'close');
  return loaded;
}

function hasTsx(): boolean {
  try {
    return createRequire(resolve('package.json')).resolve('tsx') !== '';
  } catch {
    return false;
  }
}

/** Finds the topic definitions in the module of `--config`. TypeScript that Node cannot run is tried again with the project's tsx. */
export async function definedIn(
  config: string,
  inherited: Environment,
  set: Readonly<Record<string, string>>,
  interrupt: AbortSignal,
): Promise<Addresses['defined']> {
  const variables = { ...set, NODE_OPTIONS: inherited.NODE_OPTIONS ?? '' };
  let loaded = await load(config, { ...inherited, ...variables }, interrupt);
  if ('error' in loaded && /\.[cm]?ts$/.test(config) && hasTsx()) {
    variables.NODE_OPTIONS += ' --import=tsx';
    loaded = await load(config, { ...inherited, ...variables }, interrupt);
  }
  if ('error' in loaded) throw new ConfigError(loaded.error, ['--config']);
  const origin = { file: resolve(config), folder: process.cwd(), variables };
  return Object.fromEntries(loaded.places.map(([topic, place]) => [topic, { ...origin, place }]));
}
