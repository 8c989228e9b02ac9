import type { PGlite } from '@electric-sql/pglite';
import { Controller, type DynamicModule, Module, Scope } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  Ctx,
  EventPattern,
  type MicroserviceOptions,
  Payload,
  type ServerKafka,
  type ServerTCP,
  type Transport,
} from '@nestjs/microservices';
import type { HandlerContext } from '@sendonce/client';
import { onTestFinished } from 'vitest';
import type { SendonceContext, SendonceStrategy } from './index.ts';

export const onEvent = EventPattern as (pattern: string | RegExp, transport?: Transport) => MethodDecorator;

export type Handler = (payload: unknown, context: SendonceContext<HandlerContext<PGlite>>) => unknown;

/** A controller with one method. Decorators are applied by hand, since Node does not run their syntax. */
export function controller(
  handle: Handler,
  decorators: MethodDecorator[] = [onEvent('orders')],
  scope = Scope.DEFAULT,
) {
  class Orders {
    handle(...args: Parameters<Handler>) {
      return handle(...args);
    }
  }
  Payload()(Orders.prototype, 'handle', 0);
  Ctx()(Orders.prototype, 'handle', 1);
  for (const decorate of decorators)
    decorate(Orders.prototype, 'handle', Object.getOwnPropertyDescriptor(Orders.prototype, 'handle')!);
  Controller({ scope })(Orders);
  return Orders;
}

export function moduleOf(metadata: Omit<DynamicModule, 'module'>) {
  class App {}
  Module(metadata)(App);
  return App;
}

export async function serve(
  metadata: Omit<DynamicModule, 'module'>,
  strategy: SendonceStrategy | ServerTCP | ServerKafka,
) {
  const options = { strategy, logger: false, abortOnError: false } as const;
  const app = await NestFactory.createMicroservice<MicroserviceOptions>(moduleOf(metadata), options);
  onTestFinished(() => app.close());
  return app;
}

export const fail = (error: unknown) => (): never => {
  throw error;
};
