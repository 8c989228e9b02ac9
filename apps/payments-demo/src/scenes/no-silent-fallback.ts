import { ConfigError, createProducer, type ProducerOptions } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { topic } from './payments.ts';
import { retire } from './retire.ts';
import type { Scene } from './stage.ts';

export const noSilentFallback: Scene = {
  title: 'Nothing is weakened silently',
  async play(stage) {
    stage.say(
      'Some clients switch idempotence off by themselves when another setting does not go with it. Here such settings are refused, with an error that names both and says what to write.',
    );
    const cluster = createMemoryCluster({ profile: 'tutorial', runtime: stage.runtime, topics: { [topic]: {} } });
    const settings: readonly [claim: string, options: Record<string, unknown>, field: string][] = [
      ["acks: 'leader'", { acks: 'leader' }, 'acks'],
      ['an option that does not exist', { idempotent: true }, 'idempotent'],
    ];
    for (const [claim, options, field] of settings) {
      const outcome = await createProducer({
        transport: cluster.transport(),
        runtime: stage.runtime,
        ...options,
      } as ProducerOptions).catch((error: unknown) => error);
      if (outcome instanceof ConfigError) stage.event(outcome.message);
      stage.check(
        `${claim} is refused`,
        outcome instanceof ConfigError && outcome.fields.includes(field),
        String(outcome),
      );
    }

    stage.say('You can switch idempotence off yourself. Then the producer says at its start what no longer holds.');
    const warnings: string[] = [];
    const producer = await createProducer({
      transport: cluster.transport(),
      runtime: stage.runtime,
      idempotence: false,
      acks: 'leader',
      logger: { info: () => {}, warn: (message) => warnings.push(message) },
    });
    for (const warning of warnings) stage.event(warning);
    stage.table({
      title: 'producer.guarantees.limits',
      columns: ['what does not hold'],
      rows: producer.guarantees.limits.map((limit) => [limit]),
    });
    stage.checkEqual('the producer warns once, at its start', warnings.length, 1);
    stage.check('producer.guarantees says so too', !producer.guarantees.exactlyOncePerSession);
    await retire(stage, producer);
  },
};
