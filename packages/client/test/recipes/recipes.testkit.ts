import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { memoryStore } from '@sendonce/consumer-dedup';
import { servicesFolder } from '@sendonce/test-services';
import { untilWith } from '@sendonce/test-services/until';
import { onTestFinished } from 'vitest';
import { type AnyTopicDefinition, createClient } from '../../src/index.ts';

export const until = untilWith({ timeoutMs: 240_000, intervalMs: 100 });

export function scratchFolder(): string {
  mkdirSync(servicesFolder, { recursive: true });
  const folder = mkdtempSync(join(servicesFolder, 'recipe-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Writes a recipe's code as a module, after the declarations that it takes for granted. */
export function recipeFile(code: string, setup = ''): string {
  const file = join(scratchFolder(), 'recipe.ts');
  writeFileSync(
    file,
    `import { defineTopic } from '@sendonce/client/topic';\nimport { z } from 'zod';\n${setup}\n${code}`,
  );
  return file;
}

/** A client that collects the topic's events, and the errors of those that fail. */
export async function reading(kafka: object, topic: AnyTopicDefinition, store = memoryStore()) {
  const sendonce = await createClient({ kafka, logger() {} });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  await sendonce.ensureTopics({ [topic.name]: {} });
  const seen: unknown[] = [];
  const failures: unknown[] = [];
  /** The errors of the attempts after which an event waits. */
  const waits: unknown[] = [];
  const consumer = await sendonce.consume({
    groupId: topic.name,
    topics: [topic],
    dedup: { store },
    handle: ({ value }) => void seen.push(value),
    hooks: { onEvent: (event) => void (event.type === 'message-failed' && waits.push(event.error)) },
    onFailure({ error }) {
      failures.push(error);
      return { outcome: 'skipped' };
    },
  });
  return { sendonce, consumer, seen, failures, waits };
}
