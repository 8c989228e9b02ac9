import { ConfigError } from '@sendonce/foundation';

/** A pool reaches a database that `sendonce dev` or the test bed does not provide. */
export class DevDatabaseError extends ConfigError {
  constructor(message: string, options?: ErrorOptions) {
    super(message, ['postgres'], options);
  }
}
