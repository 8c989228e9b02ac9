import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import type { Environment, TypePlace } from '@sendonce/consumer/program';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import type { Addresses } from './messages.ts';
import { programArguments } from './programs.ts';

export type Loaded = { readonly places: readonly [topic: string, TypePlace][] } | { readonly error: string };

/**
 * Finds the topic definitions in the module of `--config`. Another process loads it, since a module may create a client, which would then
 * run beside the service for as long as `dev` does, with the code of before the first edit.
 */
export async function definedIn(
  config: string,
  inherited: Environment,
  set: Readonly<Record<string, string>>,
  interrupt: AbortSignal,
): Promise<Addresses['defined']> {
  const child = spawn(process.execPath, [...programArguments('definitions'), config], {
    env: { ...inherited, ...set },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    signal: interrupt,
    killSignal: 'SIGKILL',
  });
  let loaded = { error: `Cannot load --config ${config}: its process has ended first` } as Loaded;
  child.on('message', (message: Loaded) => (loaded = message));
  await once(child, 'close');
  if ('error' in loaded) throw new ConfigError(loaded.error, ['--config']);
  const variables = { ...set, NODE_OPTIONS: inherited.NODE_OPTIONS ?? '' };
  const origin = { file: resolve(config), folder: process.cwd(), variables };
  return Object.fromEntries(loaded.places.map(([topic, place]) => [topic, { ...origin, place }]));
}
