import { inspect } from 'node:util';
import { expect } from 'vitest';
import { start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { observed } from '../../../packages/otel/src/testkit/observed.testkit.ts';
import { until } from './joined.testkit.ts';

export const secret = 'MARKED "it\'s" 4111111111';
export const secretNumber = 4111111111;
/**
 * Either half gives the secret away, in any case and with any escaping. Five of its digits also occur by chance inside a trace ID, a UUID
 * or a time, so there it takes nine.
 */
export const traces = /marked|(?<![\da-f.-])41111|411111111/i;

const everything = (value) => inspect(value, { depth: 12, maxArrayLength: null, maxStringLength: null });

/** Starts a service with all telemetry on. Its `fails` runs one event into the dead-letter topic, and searches all that was reported. */
export async function startWatchedService(options = {}) {
  const { telemetry, spans, collect } = observed({ recordExceptions: true });
  const { sendonce, kafka, logs } = await start({ telemetry, ...options });
  let groups = 0;

  /** Searches all that the service has reported, and what `more` has. */
  async function expectNoTrace(more = {}) {
    const collected = await collect();
    const reported = {
      logs,
      spans: spans.ended.map(({ name, attributes, events, status, links }) => [
        name,
        attributes,
        events,
        status,
        links,
      ]),
      metrics: collected.names.map((name) => collected.points(name).map(({ attributes }) => attributes)),
      health: sendonce.health(),
      ...more,
    };
    for (const [place, content] of Object.entries(reported))
      expect.soft(everything(content), place).not.toMatch(traces);
  }

  /** `cause` is what must stay readable. `consumer` has the options that make the event fail. */
  async function fails(consumer, cause, value = { run: secret, leg: secret, amount: secretNumber }) {
    const topic = `events-${++groups}`;
    await sendonce.ensureTopics({ [topic]: {} });
    const healths = [];
    const onEvent = ({ type }) => type === 'trouble' && healths.push(sendonce.health());
    const deadLetterTopic = `${topic}.dlq`;
    const handle = () => {};
    const all = { groupId: topic, topics: [topic], deadLetterTopic, attempts: 2, handle, hooks: { onEvent } };
    const running = await sendonce.consume({ ...all, ...consumer });
    logs.length = spans.ended.length = 0;
    await sendonce.publish({ topic, key: secret, value, headers: { customer: secret } });
    await until(() => kafka.records(deadLetterTopic).length === 1);
    await running.close();

    const { customer, ...headers } = kafka.records(deadLetterTopic)[0].headers;
    expect(customer).toBe(secret);
    await expectNoTrace({ healths, headers });
    expect.soft(headers['parked-error']).toMatch(cause);
    expect.soft(logs.map(({ message }) => message).join('\n')).toMatch(cause);
    const exceptions = spans.ended.flatMap(({ events }) => events);
    expect.soft(exceptions.map(({ attributes }) => attributes['exception.message']).join('\n')).toMatch(cause);
    return { reasons: healths.flatMap(({ reasons }) => reasons), headers };
  }

  /** Runs `step` in a handler, with the event's value. `health()` must have reported the failure, without its text. */
  async function handlerFails(step, cause) {
    const handle = async ({ value }, context) => void (await step(JSON.parse(value), context));
    const { reasons } = await fails({ handle }, cause);
    expect.soft(reasons.join()).toMatch(/The message at offset 0 failed: /);
    expect.soft(reasons.join()).not.toMatch(cause);
  }

  return { sendonce, kafka, logs, fails, handlerFails, expectNoTrace };
}
