/**
 * Returns a statement that waits until no transaction uses a table whose name matches `pattern`, and then locks those tables.
 *
 * Put it before the statements that imitate a failover. A real one ends all transactions, whereas a checkpoint that went on would find
 * its keys, and then store its offset in the restored tables.
 */
export function betweenTransactions(pattern: string): string {
  // Waiting for one table while holding another could deadlock.
  return `DO $$ BEGIN LOOP
    BEGIN
      EXECUTE (SELECT format('LOCK %s NOWAIT', string_agg(oid::regclass::text, ', ')) FROM pg_class WHERE relkind = 'r' AND relname ~ '${pattern}');
      EXIT;
    EXCEPTION WHEN lock_not_available THEN PERFORM pg_sleep(0.001);
    END;
  END LOOP; END $$`;
}
