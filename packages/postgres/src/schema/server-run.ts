/**
 * SQL for a text that identifies one run of one server: it changes with a restart, a failover or a restore. Servers that are started
 * together can have the same start time, so the port is part of it. No setting of the session changes the text.
 */
export const serverRunSql =
  "pg_catalog.concat(pg_catalog.to_char(pg_catalog.pg_postmaster_start_time() AT TIME ZONE 'UTC', 'YYYYMMDDHH24MISSUS'), ' ', pg_catalog.current_setting('port'))";
