DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  lock_timeout_before pg_catalog.text := pg_catalog.current_setting('lock_timeout');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  PERFORM set_config('lock_timeout', '200', true);
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '"public"."sendonce_dedup_epoch_0"'::regclass AND attname = 'unused') THEN
    BEGIN
      ALTER TABLE "public"."sendonce_dedup_epoch_0" ADD COLUMN IF NOT EXISTS unused boolean;
    EXCEPTION WHEN lock_not_available OR insufficient_privilege THEN
      RAISE WARNING '"public"."sendonce_dedup_epoch_0" did not get the column that Debezium needs: %. Run this again as its owner.', SQLERRM;
    END;
  END IF;
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '"public"."sendonce_dedup_epoch_1"'::regclass AND attname = 'unused') THEN
    BEGIN
      ALTER TABLE "public"."sendonce_dedup_epoch_1" ADD COLUMN IF NOT EXISTS unused boolean;
    EXCEPTION WHEN lock_not_available OR insufficient_privilege THEN
      RAISE WARNING '"public"."sendonce_dedup_epoch_1" did not get the column that Debezium needs: %. Run this again as its owner.', SQLERRM;
    END;
  END IF;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;
