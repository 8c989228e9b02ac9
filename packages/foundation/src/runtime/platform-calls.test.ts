import { executionAsyncResource } from 'node:async_hooks';
import { expect, test } from 'vitest';
import { outsideCallers } from './platform-calls.ts';

test('the resource behind outsideCallers tells tools that look for open handles that it is not one', () => {
  const resource = outsideCallers(executionAsyncResource) as { hasRef?(): boolean };
  expect(resource.hasRef?.()).toBe(false);
});
