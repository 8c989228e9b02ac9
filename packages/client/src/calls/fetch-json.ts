import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { FetchJson, FetchJsonInit } from '../model/call.ts';
import { LostResultError } from './errors.ts';
import { requestOf, withoutSecretsOf } from './http-request.ts';
import {
  codeIn,
  failureOfConnection,
  failureOfResponse,
  type HttpFailure,
  httpError,
  parseBody,
} from './http-response.ts';

type Exchange = { readonly body: unknown } | { readonly failure: HttpFailure };

/** The codes of a body that has arrived, but cannot be decompressed. */
const brokenEncoding = /^(Z_|ERR__ERROR_)/;

/** Creates `fetchJson` for one run of a call's function. */
export function fetchJsonFor(
  name: string,
  idempotencyKey: string,
  controller: AbortController,
  runtime: Runtime,
): FetchJson {
  /** The requests other than GET that were not refused. While there is one, another request's refusal does not speak for the call. */
  let unrefused = 0;

  async function exchange(request: Request, signal: AbortSignal): Promise<Exchange> {
    const { origin } = new URL(request.url);
    let response: Response | undefined;
    try {
      response = await fetch(request, { signal });
      if (response.ok) return { body: parseBody(await response.text(), response.headers) };
    } catch (error) {
      // A body that was cut off may arrive on a retry. One that is malformed would be so again, after a second effect.
      if (response !== undefined && (codeIn(error) === 'SyntaxError' || brokenEncoding.test(codeIn(error))))
        throw new LostResultError(name, `${origin} responded with status ${response.status} and a malformed body`);
      controller.signal.throwIfAborted();
      return { failure: failureOfConnection(origin, error, request.redirect === 'follow') };
    }
    const text = withoutSecretsOf(request, await response.text().catch(() => ''));
    return { failure: failureOfResponse(origin, response, text, runtime.wallClockMs()) };
  }

  return async <T>(url: string | URL, init: FetchJsonInit = {}): Promise<T> => {
    controller.signal.throwIfAborted();
    const request = init.signal?.aborted ? 'its signal has aborted' : requestOf(url, init, idempotencyKey);
    if (typeof request === 'string') {
      const message = `The call "${name}" cannot send its request: ${request}.`;
      throw httpError({ message, kind: 'ordinary', isRefusal: true }, unrefused > 0);
    }
    const weight = request.method === 'GET' ? 0 : 1;
    unrefused += weight;
    const outcome = await exchange(
      request,
      init.signal ? AbortSignal.any([controller.signal, init.signal]) : controller.signal,
    );
    if ('body' in outcome) return outcome.body as T;
    if (outcome.failure.isRefusal) unrefused -= weight;
    throw httpError(outcome.failure, !outcome.failure.isRefusal || unrefused > 0);
  };
}
