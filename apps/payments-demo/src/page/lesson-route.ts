import { readFile } from 'node:fs/promises';
import { brotliDecompressSync } from 'node:zlib';
import type { FastifyInstance } from 'fastify';

/**
 * `GET /lesson/:step`, which `/story` has replaced. The lesson ran on virtual time and gave the same responses on every run, so
 * `lesson.json.br` holds those responses as recorded from the last release that had it.
 */
export function deprecatedLessonRoute(app: FastifyInstance): void {
  app.get<{ Params: { step: string } }>('/lesson/:step', async ({ params }, reply) => {
    const recording = brotliDecompressSync(await readFile(new URL('lesson.json.br', import.meta.url)));
    const steps = JSON.parse(recording.toString()) as readonly object[];
    reply.header('link', '</story>; rel="successor-version"');
    return (
      steps[Number(params.step) - 1] ??
      reply.code(404).send({ message: `The lesson has the steps 1 to ${steps.length}.` })
    );
  });
}
