import { UnprocessableError } from '@sendonce/consumer';
import { refuseLossy } from '../model/json.ts';

const maxResultBytes = 65_536;

/**
 * A call's result as JSON; `null` for none.
 * @throws {UnprocessableError} since another attempt would repeat the call, and fail in the same way.
 */
export function encodeResult(name: string, result: unknown): string | null {
  const unusable = (problem: string, options: ErrorOptions = {}): UnprocessableError =>
    new UnprocessableError(
      `The call "${name}" was made, but its result cannot be recorded: ${problem}. Return only the fields that the handler needs.`,
      { code: 'CALL_RESULT', ...options },
    );
  // JSON would make it `{}`, whatever its status.
  if (Object.prototype.toString.call(result) === '[object Response]') throw unusable('it is a Response');
  let json: string | undefined;
  try {
    json = JSON.stringify(result, refuseLossy);
  } catch (cause) {
    throw unusable(cause instanceof Error ? cause.message.split('\n')[0]! : 'toJSON threw', { cause });
  }
  if (json === undefined) return null;
  const bytes = Buffer.byteLength(json);
  if (bytes > maxResultBytes) throw unusable(`its JSON has ${bytes} bytes, and the limit is ${maxResultBytes}`);
  return json;
}

export function decodeResult(json: string | null): unknown {
  return json === null ? undefined : JSON.parse(json);
}
