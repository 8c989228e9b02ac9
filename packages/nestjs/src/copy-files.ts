/** Takes the classes of a copy of Nest from its files. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { KafkaContext } from '@nestjs/microservices';
import type { RequestContextHost } from '@nestjs/microservices/context/request-context-host.js';
import type { RpcExceptionsHandler } from '@nestjs/microservices/exceptions/rpc-exceptions-handler.js';
import type { InterceptorsConsumerClass } from './interceptors.ts';

/** The classes that work only if they are the application's own. */
export interface NestCopy {
  readonly InterceptorsConsumer: InterceptorsConsumerClass;
  readonly KafkaContext: typeof KafkaContext;
  readonly RequestContextHost: typeof RequestContextHost;
  readonly RpcExceptionsHandler: typeof RpcExceptionsHandler;
}

/** The relative paths start at the root of `@nestjs/microservices`. */
const files: Record<keyof NestCopy, string> = {
  InterceptorsConsumer: '@nestjs/core/interceptors/interceptors-consumer.js',
  KafkaContext: './ctx-host/kafka.context.js',
  RequestContextHost: './context/request-context-host.js',
  RpcExceptionsHandler: './exceptions/rpc-exceptions-handler.js',
};

/** `file` is the path or URL of a module in the root of `@nestjs/microservices`. Resolves to `null` if the copy cannot be reached. */
export async function copyBeside(file: string): Promise<NestCopy | null> {
  const classes: Record<string, unknown> = {};
  for (const [name, specifier] of Object.entries(files)) {
    classes[name] = await exportOf(file, specifier, name);
    if (typeof classes[name] !== 'function') return null;
  }
  return classes as unknown as NestCopy;
}

/**
 * Resolves to the copy that the application's module `importer` would import, or to `null`. The importer may be a bundle with a copy of
 * its own, so the source text of each of `closures` must be found in the copy.
 */
export async function copyImportedBy(importer: string, closures: readonly string[]): Promise<NestCopy | null> {
  let path: string;
  try {
    path = requireAt(importer).resolve('@nestjs/microservices/listeners-controller.js');
  } catch {
    return null;
  }
  // Under tsx, these are two copies. Nest 12 loads `@nestjs/microservices` with `import`, even for a CommonJS application.
  for (const file of [pathToFileURL(path).href, path]) {
    const makers = [
      await exportOf(file, './listeners-controller.js', 'ListenersController'),
      await exportOf(file, './context/rpc-proxy.js', 'RpcProxy'),
    ].join();
    if (closures.every((closure) => makers.includes(closure))) return copyBeside(file);
  }
  return null;
}

/** Returns an export of a module that `file` imports. A CommonJS one comes from the cache, since loading it could make a third copy. */
async function exportOf(file: string, specifier: string, name: string): Promise<unknown> {
  try {
    const require = requireAt(file);
    const isRelative = specifier.startsWith('.');
    if (!file.startsWith('file:'))
      return require.cache[isRelative ? join(file, '..', specifier) : require.resolve(specifier)]?.exports[name];
    const url = isRelative ? new URL(specifier, file) : pathToFileURL(require.resolve(specifier));
    return (await import(/* webpackIgnore: true */ /* @vite-ignore */ url.href + new URL(file).search))[name];
  } catch {
    return undefined;
  }
}

function requireAt(file: string): NodeJS.Require {
  // webpack would try to follow an imported `createRequire`.
  return process.getBuiltinModule('node:module').createRequire(file);
}
