import { describe, expect, test } from 'vitest';
import { exceptionOf, type Redact } from './exception.ts';

class CardExpired extends Error {}
const redact: Redact = (text) => text.replaceAll('ann@example.com', '[address]');

describe('the exception that is recorded on a span', () => {
  test.each([null, redact])(
    'has the class, messages and stack frames of the error and its cause, with passwords masked (redact: %s)',
    async (how) => {
      const error = new CardExpired('Cannot charge', { cause: new RangeError('No postgres://app:hunter2@db/shop') });
      const { type, message, stacktrace } = await exceptionOf(error, how);
      expect(type).toBe('CardExpired');
      expect(message).toBe('Cannot charge; caused by: RangeError: No postgres://app:***@db/shop');
      expect(stacktrace).toMatch(
        /^Error: Cannot charge.*\n {4}at .*exception\.test\.ts[\s\S]*\nCaused by RangeError\n {4}at /,
      );
      expect(stacktrace).not.toContain('hunter2');
    },
  );

  test.each<[string, () => unknown]>([
    ['an error’s cause', () => new Error('Failed', { cause: new Error('No ann@example.com') })],
    ['a member of an AggregateError', () => new AggregateError([new Error('No ann@example.com')])],
    ['a message line that looks like a stack frame', () => new Error('Failed\n    at ann@example.com')],
    [
      'a stack frame',
      () => Object.assign(new Error('Failed'), { stack: 'Error\n    at /home/ann@example.com/a.js:1:1' }),
    ],
    ['a thrown string', () => 'No ann@example.com'],
    ['a thrown object', () => ({ to: 'ann@example.com' })],
  ])('omits text that the redact function removes, even when that text is in %s', async (_, create) => {
    const text = JSON.stringify(await exceptionOf(create(), redact));
    expect(text).toContain('[address]');
    expect(text).not.toContain('ann@');
  });

  test('when error.message has been replaced, the recorded stack trace omits the original message that error.stack still contains', async () => {
    const error = Object.assign(new Error('Failed'), { stack: 'Error: No ann@example.com\n    at a.js:1:1' });
    expect((await exceptionOf(error, null)).stacktrace).toBe('Error: Failed\n    at a.js:1:1');
  });

  test.each<[string, Redact]>([
    ['redact threw', (text) => Promise.reject(new Error(text))],
    ['redact returned no string', () => undefined as never],
  ])(
    "when the redact function fails, the recorded message says '%s' instead of the error’s text",
    async (why, broken) => {
      const exception = await exceptionOf(new Error('No ann@example.com'), broken);
      expect(exception.message).toBe(`The reason is withheld: ${why}.`);
      expect(JSON.stringify(exception)).not.toContain('ann@');
    },
  );

  test('when the application appends a cause’s stack to error.stack, the recorded stack trace omits message lines that only look like stack frames', async () => {
    const error = new Error('Cannot save');
    error.stack += `\nCaused by: ${new Error('Leave it\n    at the back door').stack}`;
    expect((await exceptionOf(error, redact)).stacktrace).not.toContain('back door');
  });

  test('a long message is truncated to 1,000 characters, and still ends with the message of the error’s cause', async () => {
    const { message } = await exceptionOf(new Error('x'.repeat(100_000), { cause: new Error('Refused') }), null);
    expect(message.length).toBeLessThanOrEqual(1_000);
    expect(message).toMatch(/Refused$/);
  });

  test('can be built from any thrown value, even undefined or a revoked proxy', async () => {
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    for (const thrown of [undefined, null, 0, '', Symbol('no'), Object.create(null), proxy])
      for (const how of [null, redact]) expect((await exceptionOf(thrown, how)).type).toBe('_OTHER');
  });
});
