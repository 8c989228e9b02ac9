import type { FastifyInstance } from 'fastify';
import { schemaProblem } from '../database/schema.ts';
import type { Parts } from '../parts.ts';

/** `/healthz`: there is no reason to restart the process. `/readyz`: it can take payments, also while Kafka is down. */
export function healthRoutes(app: FastifyInstance, { sendonce, database }: Parts): void {
  const quiet = { logLevel: 'warn' } as const;
  app.get('/healthz', quiet, async (_request, reply) => {
    const { isLive, reasons } = (await sendonce.running()).health();
    return isLive ? { status: 'alive' } : reply.code(503).send({ status: 'dead', reasons });
  });
  app.get('/readyz', quiet, async (_request, reply) => {
    const problem = await schemaProblem(database).catch(() => 'does not answer');
    const health = (await sendonce.running()).health();
    const isReady = problem === null && health.isReady;
    const parts = { database: problem ?? health.postgres?.reason ?? 'answers', producer: health.producer.state };
    return reply.code(isReady ? 200 : 503).send({ status: isReady ? 'ready' : 'not ready', ...parts });
  });
}
