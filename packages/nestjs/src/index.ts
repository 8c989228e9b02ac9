export { SendonceContext } from './context.ts';
export {
  SENDONCE_CLIENT,
  SendonceModule,
  type SendonceModuleAsyncOptions,
  type SendonceModuleClientOptions,
  type SendonceModuleOptions,
} from './module.ts';
export type { SendonceClient, SendonceStrategyClientOptions, SendonceStrategyOptions } from './options.ts';
export { SendonceStrategy } from './strategy.ts';
