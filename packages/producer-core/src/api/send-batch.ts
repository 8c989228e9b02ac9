import { ConfigError, recognise, SendonceError } from '@sendonce/foundation';
import type { CallSettler } from '../partition/settler.ts';
import type { ProducerRecord, RecordMetadata } from '../record/record.ts';

/** The result for one record of a `sendBatch` call. */
export type SendBatchResult =
  { readonly metadata: RecordMetadata; readonly error: null } | { readonly metadata: null; readonly error: Error };

/** At least one record of a `sendBatch` failed; `cause` is the first failure. */
export class SendBatchError extends SendonceError {
  override readonly name = 'SendBatchError';
  /** The result of each record, in the order of the call. */
  readonly results: readonly SendBatchResult[];

  constructor(message: string, results: readonly SendBatchResult[], options: ErrorOptions = {}) {
    super(message, { code: 'SEND_BATCH', ...options });
    this.results = results;
  }
}
recognise('SendBatchError', SendBatchError);

/** Collects the results of one `sendBatch` call. */
class BatchCall implements CallSettler {
  readonly watch = null;
  readonly #stored: RecordMetadata[];
  /** By the record's index. */
  #errors: Map<number, Error> | null = null;
  readonly #resolve: (metadata: RecordMetadata[]) => void;
  readonly #reject: (error: Error) => void;
  #pending: number;

  constructor(count: number, resolve: (metadata: RecordMetadata[]) => void, reject: (error: Error) => void) {
    this.#stored = new Array(count);
    this.#pending = count;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  settle(index: number, error: Error | null, metadata: RecordMetadata | null): boolean {
    if (error === null) this.#stored[index] = metadata!;
    else {
      this.#errors ??= new Map();
      this.#errors.set(index, error);
    }
    if (--this.#pending > 0) return true;
    if (this.#errors === null) this.#resolve(this.#stored);
    else this.#reject(sendBatchError(this.#stored, this.#errors));
    return true;
  }
}

function sendBatchError(stored: readonly RecordMetadata[], errors: ReadonlyMap<number, Error>): SendBatchError {
  const results = Array.from(
    stored,
    (metadata, index): SendBatchResult =>
      errors.has(index) ? { metadata: null, error: errors.get(index)! } : { metadata, error: null },
  );
  const first = results.find(({ error }) => error !== null)!.error!;
  const message = `${errors.size} of ${results.length} records failed; the first: ${first.message}`;
  return new SendBatchError(message, results, { cause: first });
}

/** One `sendBatch`: starts each record by `sendOne`, which lets `call.settle` be called once for it, and waits for all. */
export function gatherResults(
  records: readonly ProducerRecord[],
  sendOne: (record: ProducerRecord, index: number, call: CallSettler) => void,
): Promise<RecordMetadata[]> {
  return new Promise((resolve, reject) => {
    if (!Array.isArray(records)) throw new ConfigError('sendBatch needs an array of records.', ['records']);
    if (records.length === 0) resolve([]);
    const call = new BatchCall(records.length, resolve, reject);
    for (let index = 0; index < records.length; index++) sendOne(records[index]!, index, call);
  });
}
