/**
 * A kill at a random time rarely interrupts anything, so each kill here waits until its service is in the middle of a step.
 * A trigger holds a database write while the test owns an advisory lock, and the provider holds its response after it has moved the money.
 */
import type { Deployment } from './deployment.testkit.ts';
import type { Service } from './service.testkit.ts';

/** Kills a service at its next such step, and resolves to that service. */
export type Kill = () => Promise<Service>;

/** With `DEFERRED`, the trigger holds the COMMIT, which Postgres can complete after the kill. */
async function killAtWrite(
  { waitFor }: Deployment,
  service: Service,
  lock: number,
  write: string,
  timing: 'IMMEDIATE' | 'DEFERRED',
): Promise<Kill> {
  await service.pool.query(`
    CREATE FUNCTION hold_${lock}() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(${lock}); RETURN NULL; END';
    CREATE CONSTRAINT TRIGGER hold_${lock} AFTER ${write} INITIALLY ${timing} FOR EACH ROW EXECUTE FUNCTION hold_${lock}()`);
  return async () => {
    const holder = await service.pool.connect();
    try {
      await holder.query(`SELECT pg_advisory_lock(${lock})`);
      const waiters = `pg_locks WHERE locktype = 'advisory' AND objid = ${lock} AND NOT granted`;
      await waitFor(write, async () => (await service.count(waiters)) > 0);
      await service.kill();
      return service;
    } finally {
      holder.release(true);
    }
  };
}

function killAtTransfer({ provider, services, waitFor }: Deployment, kind: 'charge' | 'refund'): Kill {
  return async () => {
    const usual = provider.beforeResponse;
    let killed: Promise<void> | null = null;
    provider.beforeResponse = (transfer) => {
      if (kind === (transfer.amount > 0 ? 'charge' : 'refund')) killed ??= services.payment.kill();
      return killed ?? usual(transfer);
    };
    await waitFor(`a ${kind}`, () => killed !== null);
    await killed;
    provider.beforeResponse = usual;
    return services.payment;
  };
}

/** Call this before the traffic starts, because creating a trigger locks its table. */
export async function prepareKills(deployment: Deployment): Promise<Kill[]> {
  const { order, stock } = deployment.services;
  return [
    await killAtWrite(deployment, order, 1, 'INSERT ON orders', 'DEFERRED'),
    await killAtWrite(deployment, stock, 2, 'INSERT ON reservations', 'IMMEDIATE'),
    killAtTransfer(deployment, 'charge'),
    await killAtWrite(deployment, order, 3, 'UPDATE ON orders', 'IMMEDIATE'),
    await killAtWrite(deployment, stock, 4, 'INSERT ON reservations', 'DEFERRED'),
    killAtTransfer(deployment, 'refund'),
  ];
}
