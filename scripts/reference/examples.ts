/** The names that an `@example` may use without declaring them. */
const givenNames: Readonly<Record<string, string>> = {
  createClient: "import { createClient } from 'sendonce';",
  createDeduplicator: "import { createDeduplicator } from 'sendonce/consumer-dedup';",
  memoryStore: "import { memoryStore } from 'sendonce/consumer-dedup';",
  Pool: "import { Pool } from 'pg';",
  z: "import { z } from 'zod';",
  sendonce: "declare const sendonce: import('sendonce').Client;",
  consumer: "declare const consumer: import('sendonce').Consumer;",
  producer: "declare const producer: import('sendonce/producer-core').Producer;",
  transport: "declare const transport: import('sendonce').ProtocolTransport;",
  pool: "declare const pool: import('pg').Pool;",
  client: "declare const client: import('sendonce').SqlClient;",
  publish: "declare const publish: import('sendonce').Publish;",
  cancel: "declare const cancel: import('sendonce').Cancel;",
  call: "declare const call: import('sendonce').Call;",
  markDone: "declare const markDone: import('sendonce/consumer').BatchMarks['markDone'];",
};

/** Puts a hidden setup above each listing of an `@example`, so that `scripts/docs` can type-check it on the generated page. */
export function withSetup(example: string): string {
  return example.replaceAll(/^```ts\n[\s\S]*?^```/gm, (listing) => {
    const uses = (name: string): boolean => new RegExp(`(?<![\\w.'/])${name}\\b`).test(listing);
    const declares = (name: string): boolean =>
      new RegExp(`^(import|export|declare|const|let|await using|(async )?function)\\b[^=(:']*\\b${name}\\b`, 'm').test(
        listing,
      );
    const setup = Object.entries(givenNames).flatMap(([name, line]) => (uses(name) && !declares(name) ? line : []));
    return setup.length === 0 ? listing : `<!-- setup ${setup.join(' ')} -->\n${listing}`;
  });
}
