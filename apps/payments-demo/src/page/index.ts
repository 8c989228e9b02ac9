import { buildParts } from '@sendonce/explainer/build';
import { type LiveSource, LiveUpdates, wholeOf } from '@sendonce/explainer/live';
import type { FastifyPluginAsync } from 'fastify';
import { ControlError, type Lab } from '../lab/lab.ts';
import { EventStream } from './event-stream.ts';
import { guard } from './guard.ts';
import { liveState } from './live-state.ts';

/** Larger than anything the page sends. */
const bodyBytesMax = 1_024;

/** The live stage, the page that explains it, and the buttons, as a plugin of whichever server runs the system. */
export async function pagePlugin(lab: Lab, live: LiveSource): Promise<FastifyPluginAsync> {
  // Fastify gives a plugin ten seconds to start, and on a busy machine bundling takes longer.
  const pages = [
    { which: 'live', path: '/', ...(await buildParts('live')) },
    { which: 'story', path: '/story', ...(await buildParts('story')) },
  ];
  return async (app) => {
    const state = () => liveState(lab.snapshot(), live.trace());
    const updates = new LiveUpdates();
    const stream = new EventStream({
      whole: () => JSON.stringify(wholeOf(state())),
      updates: () => JSON.stringify(updates.next(state())),
      onChange: (listener) => {
        live.onChange = listener;
        return lab.onChange(listener);
      },
    });
    app.addHook('preClose', async () => {
      stream.close();
      live.close();
      lab.close();
    });
    app.addHook('onRequest', guard);

    for (const { which, path, html, style, script } of pages) {
      const page = html
        .replace('<!-- style -->', `<link rel="stylesheet" href="/page/${which}.css">`)
        .replace('<!-- link to the demo -->', '<a id="demo" class="round quiet" href="/">‹ Demo</a>')
        .replace('<!-- script -->', `<script src="/page/${which}.js"></script>`);
      app.get(path, async (_, reply) => reply.type('text/html; charset=utf-8').send(page));
      app.get(`/page/${which}.css`, async (_, reply) => reply.type('text/css; charset=utf-8').send(style));
      app.get(`/page/${which}.js`, async (_, reply) => reply.type('text/javascript; charset=utf-8').send(script));
    }
    // A HEAD would open a stream that can't be written to.
    app.get('/events', { exposeHeadRoute: false }, (_, reply) => {
      for (const [name, value] of Object.entries(reply.getHeaders()))
        if (value !== undefined) reply.raw.setHeader(name, value);
      if (stream.add(reply.raw)) reply.hijack();
      else void reply.code(503).send({ message: 'Too many pages are open. Close one.' });
    });
    app.post<{ Params: { action: string } }>('/lab/:action', { bodyLimit: bodyBytesMax }, async ({ params }, reply) => {
      try {
        await lab.press(params.action);
        return { pressed: params.action };
      } catch (error) {
        if (!(error instanceof ControlError)) throw error;
        return reply.code(409).send({ message: error.message });
      }
    });
  };
}
