export { SendonceContext } from './context.ts';
export { SendonceModule, type SendonceModuleAsyncOptions, type SendonceModuleOptions } from './module.ts';
export { SendonceStrategy, type SendonceStrategyOptions } from './strategy.ts';
