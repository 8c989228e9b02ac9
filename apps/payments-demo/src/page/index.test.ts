import type { LiveSource } from '@sendonce/explainer/live';
import fastify from 'fastify';
import { expect, it, vi } from 'vitest';
import type { Lab } from '../lab/lab.ts';
import { pagePlugin } from './index.ts';

vi.mock('@sendonce/explainer/build', () => ({
  async buildParts() {
    await vi.advanceTimersByTimeAsync(60_000);
    return { html: '<!-- script -->', style: '', script: '' };
  },
}));

it('serves its pages although bundling them takes longer than Fastify lets a plugin start', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const lab = { onChange: () => () => {}, close: () => {} } as unknown as Lab;
  await using app = fastify();
  await app.register(await pagePlugin(lab, { close: () => {} } as LiveSource));
  vi.useRealTimers();
  expect((await app.inject({ url: '/', headers: { host: 'localhost' } })).body).toContain('/page/live.js');
});
