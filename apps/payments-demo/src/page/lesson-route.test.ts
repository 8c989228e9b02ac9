import fastify from 'fastify';
import { expect, it } from 'vitest';
import { deprecatedLessonRoute } from './lesson-route.ts';

it('serves the steps of the lesson and links to its successor', async () => {
  const app = fastify();
  deprecatedLessonRoute(app);
  for (const step of [1, 12]) {
    const response = await app.inject(`/lesson/${step}`);
    expect(response.json()).toMatchObject({ step, steps: 12, frames: expect.any(Array) });
    expect(response.headers.link).toContain('/story');
  }
  for (const step of ['0', '13', '1.5', 'length']) expect((await app.inject(`/lesson/${step}`)).statusCode).toBe(404);
});
