import { causesOf, fieldOf, messageOf } from '../model/thrown.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';

/** Of sockets, DNS, undici, TLS and axios. */
const networkCode =
  /^(E(CONN[A-Z]+|HOST[A-Z]+|NET[A-Z]+|AI_[A-Z]+|NOTFOUND|TIMEDOUT|PIPE|PROTO|ADDRNOTAVAIL|MFILE)|(UND_ERR|HPE|ERR_(TLS|SSL|HTTP2|SOCKET))_\w+|ERR_NETWORK|ERR_BAD_RESPONSE|ERR_FR_TOO_MANY_REDIRECTS|\w*(CERT|UNABLE_TO_VERIFY)\w*)$/;
/** @confluentinc/schemaregistry has no codes for these. It reports the second for a proxy's page with status 200. */
const confluentMessage = /^(Failed to get token|Multiple associated subjects found)/;
/** Beside 5xx. An operator resolves these, and they say nothing about the value. */
const waitingStatuses: readonly number[] = [401, 403, 407, 408, 429];

/** Whether a decoder failed because of a service that it needs, such as a schema registry, and not because of the value. */
export function isOutage(thrown: unknown): boolean {
  return !(thrown instanceof UnprocessableError) && [thrown, ...causesOf(thrown)].some(isOutageItself);
}

function isOutageItself(error: unknown): boolean {
  const [name, code] = [fieldOf(error, 'name'), fieldOf(error, 'code')];
  if (fieldOf(error, 'retriable') === true || name === 'TimeoutError' || name === 'AbortError') return true;
  if (typeof code === 'string' && networkCode.test(code)) return true;
  if (name === 'TypeError' && fieldOf(error, 'message') === 'fetch failed') return true;
  if (confluentMessage.test(messageOf(error))) return true;
  const status =
    fieldOf(error, 'status') ?? fieldOf(error, 'statusCode') ?? fieldOf(fieldOf(error, 'response'), 'status');
  if (typeof status !== 'number') return false;
  if (status >= 500 || waitingStatuses.includes(status)) return true;
  // Confluent's client: the registry's errors about a schema have codes of five digits. Others are a proxy's, or for a wrong path.
  const errorCode = fieldOf(error, 'errorCode');
  if (errorCode === -1 || (status === 404 && errorCode === 404)) return true;
  // Validators use 400 and 422 too, but their errors have no URL. @kafkajs/confluent-schema-registry reports a network error as status 400,
  // and quotes the status if the body is not a registry's: a 404 is then from a proxy, and not for an unknown schema id. "HTTP 404"
  // is the registry's response to a wrong path.
  return typeof fieldOf(error, 'url') === 'string' && (status !== 404 || /(status|HTTP) 404/.test(messageOf(error)));
}
