import type { Instance, Service, ServiceParts } from './service.ts';

/** Only the case of an old database runs this subject. */
export const randomKeys = 'sendonce, random keys';
/** Only the whole path with a typed topic runs this subject. */
export const asGiven = 'sendonce, sendAsGiven';

/** Each loads its libraries alone, so that its memory is its own. The first is the baseline. */
export const subjects: Readonly<Record<string, (parts: ServiceParts) => Promise<Service>>> = {
  'by hand': async (parts) => (await import('./by-hand.ts')).startByHand(parts),
  sendonce: async (parts) => (await import('./sendonce.ts')).startSendonce(parts),
  [asGiven]: async (parts) => (await import('./sendonce.ts')).startSendonce(parts, { sendAsGiven: true }),
  'sendonce, shared transactions': async (parts) =>
    (await import('./sendonce.ts')).startSendonce(parts, { messagesPerTransaction: 50 }),
  [randomKeys]: async (parts) => (await import('./sendonce.ts')).startSendonce(parts, { generatedKeys: 'random' }),
};

/** Only the light load runs this subject, as the floor of its latencies. */
export const bare = 'bare produce, fetch and commit';

export const lightSubjects: Readonly<Record<string, (parts: ServiceParts) => Promise<Instance>>> = {
  ...subjects,
  [bare]: async (parts) => (await import('./bare.ts')).startBare(parts),
};
