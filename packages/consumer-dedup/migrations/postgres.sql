DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY['"public"."sendonce_dedup_state"', '"public"."sendonce_dedup_versions"']) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY['"public"."sendonce_dedup_claim_0"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_1"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_2"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_3"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_4"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_5"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])']) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure('"public"."sendonce_dedup_claim_0"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])') AND proconfig IS NULL) THEN
DO $versions$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  granted pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF to_regclass('"public"."sendonce_dedup_versions"') IS NULL THEN
    CREATE TABLE "public"."sendonce_dedup_versions" (version integer PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now());
    FOR granted IN
      SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
      FROM pg_class, aclexplode(relacl) WHERE oid = '"public"."sendonce_dedup_state"'::regclass
    LOOP
      EXECUTE format('GRANT %s ON "public"."sendonce_dedup_versions" TO %s', granted.privilege_type, granted.grantee);
      -- The state table has its one row already, so its writers may lack INSERT.
      IF granted.privilege_type = 'UPDATE' THEN
        EXECUTE format('GRANT INSERT ON "public"."sendonce_dedup_versions" TO %s', granted.grantee);
      END IF;
    END LOOP;
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER TABLE "public"."sendonce_dedup_versions" OWNER TO %s', heir);
    END IF;
  END;
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$versions$;
    INSERT INTO "public"."sendonce_dedup_versions" (version) VALUES (1) ON CONFLICT (version) DO UPDATE SET applied_at = now();
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY['"public"."sendonce_dedup_keys_0"', '"public"."sendonce_dedup_keys_1"', '"public"."sendonce_dedup_keys_2"', '"public"."sendonce_dedup_keys"', '"public"."sendonce_dedup_state"', '"public"."sendonce_dedup_retentions"', '"public"."sendonce_dedup_epoch_0"', '"public"."sendonce_dedup_epoch_1"', '"public"."sendonce_dedup_offsets"']) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY['"public"."sendonce_dedup_claim_0"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_1"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_2"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_3"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_4"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_claim_5"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])']) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_keys_0" (
  namespace pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  key pg_catalog.bytea NOT NULL,
  fingerprint pg_catalog.bytea,
  topic pg_catalog.text,
  partition integer,
  "offset" bigint,
  processed_at timestamp with time zone NOT NULL DEFAULT pg_catalog.now(),
  note pg_catalog.text,
  result pg_catalog.text,
  PRIMARY KEY (key, namespace)
) WITH (autovacuum_enabled = false, toast.autovacuum_enabled = false);

CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_keys_1" (
  namespace pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  key pg_catalog.bytea NOT NULL,
  fingerprint pg_catalog.bytea,
  topic pg_catalog.text,
  partition integer,
  "offset" bigint,
  processed_at timestamp with time zone NOT NULL DEFAULT pg_catalog.now(),
  note pg_catalog.text,
  result pg_catalog.text,
  PRIMARY KEY (key, namespace)
) WITH (autovacuum_enabled = false, toast.autovacuum_enabled = false);

CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_keys_2" (
  namespace pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  key pg_catalog.bytea NOT NULL,
  fingerprint pg_catalog.bytea,
  topic pg_catalog.text,
  partition integer,
  "offset" bigint,
  processed_at timestamp with time zone NOT NULL DEFAULT pg_catalog.now(),
  note pg_catalog.text,
  result pg_catalog.text,
  PRIMARY KEY (key, namespace)
) WITH (autovacuum_enabled = false, toast.autovacuum_enabled = false);

CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_epoch_0" ();
CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_epoch_1" ();

CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_state" (
  only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  schema_version integer NOT NULL,
  epoch bigint NOT NULL,
  spare_dirty boolean NOT NULL,
  rotated_at timestamp with time zone NOT NULL,
  retention_ms bigint NOT NULL
);

INSERT INTO "public"."sendonce_dedup_state" (schema_version, epoch, spare_dirty, rotated_at, retention_ms)
VALUES (1, 0, false, pg_catalog.clock_timestamp(), 0)
ON CONFLICT DO NOTHING;

CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_retentions" (
  retention_ms bigint PRIMARY KEY,
  promised_until timestamp with time zone NOT NULL
);

-- Before this table was there, nobody wrote down who had asked for what is in force.
DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  INSERT INTO "public"."sendonce_dedup_retentions"
  SELECT retention_ms, clock_timestamp() + 1.2 * retention_ms * interval '1 ms' FROM "public"."sendonce_dedup_state"
  WHERE retention_ms > 0 AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_retentions");
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

CREATE TABLE IF NOT EXISTS "public"."sendonce_dedup_offsets" (
  namespace pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  topic pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  partition integer NOT NULL,
  next_offset bigint NOT NULL,
  updated_at timestamp with time zone NOT NULL DEFAULT pg_catalog.now(),
  topic_id pg_catalog.text,
  reader pg_catalog.text,
  PRIMARY KEY (namespace, topic, partition)
) WITH (fillfactor = 50);

-- Tables of before offsets had a topic's id, or a reader. Asked first, since ALTER TABLE would wait for every transaction that uses the table.
DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '"public"."sendonce_dedup_offsets"'::regclass AND attname = 'topic_id') THEN
    ALTER TABLE "public"."sendonce_dedup_offsets" ADD COLUMN topic_id text;
  END IF;
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '"public"."sendonce_dedup_offsets"'::regclass AND attname = 'reader') THEN
    ALTER TABLE "public"."sendonce_dedup_offsets" ADD COLUMN reader text;
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;


CREATE OR REPLACE VIEW "public"."sendonce_dedup_keys" AS
SELECT namespace, key, fingerprint, topic, partition, "offset", processed_at, note, result FROM "public"."sendonce_dedup_keys_0"
UNION ALL
SELECT namespace, key, fingerprint, topic, partition, "offset", processed_at, note, result FROM "public"."sendonce_dedup_keys_1"
UNION ALL
SELECT namespace, key, fingerprint, topic, partition, "offset", processed_at, note, result FROM "public"."sendonce_dedup_keys_2";

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_claim_0"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_0" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_claim_1"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_0" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  DECLARE
    taken_by_both bigint;
  BEGIN
  INSERT INTO "public"."sendonce_dedup_keys_1" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS taken_by_both = ROW_COUNT;
    IF taken_by_both < taken THEN
      DELETE FROM "public"."sendonce_dedup_keys_0" AS given WHERE given.key = ANY ($4) AND given.namespace = $3 AND given.xmin = own AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0);
      taken := taken_by_both;
    END IF;
  END;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_claim_2"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_1" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_claim_3"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_1" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  DECLARE
    taken_by_both bigint;
  BEGIN
  INSERT INTO "public"."sendonce_dedup_keys_2" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS taken_by_both = ROW_COUNT;
    IF taken_by_both < taken THEN
      DELETE FROM "public"."sendonce_dedup_keys_1" AS given WHERE given.key = ANY ($4) AND given.namespace = $3 AND given.xmin = own AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0);
      taken := taken_by_both;
    END IF;
  END;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_claim_4"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_2" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_claim_5"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_2" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  DECLARE
    taken_by_both bigint;
  BEGIN
  INSERT INTO "public"."sendonce_dedup_keys_0" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS taken_by_both = ROW_COUNT;
    IF taken_by_both < taken THEN
      DELETE FROM "public"."sendonce_dedup_keys_2" AS given WHERE given.key = ANY ($4) AND given.namespace = $3 AND given.xmin = own AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0);
      taken := taken_by_both;
    END IF;
  END;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY['"public"."sendonce_dedup_versions"', '"public"."sendonce_dedup_surveys"']) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY['"public"."sendonce_dedup_v3_claim_0"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_v3_claim_1"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_v3_claim_2"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_v3_claim_3"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_v3_claim_4"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])', '"public"."sendonce_dedup_v3_claim_5"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])']) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  granted pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF to_regclass('"public"."sendonce_dedup_versions"') IS NULL THEN
    CREATE TABLE "public"."sendonce_dedup_versions" (version integer PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now());
    FOR granted IN
      SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
      FROM pg_class, aclexplode(relacl) WHERE oid = '"public"."sendonce_dedup_state"'::regclass
    LOOP
      EXECUTE format('GRANT %s ON "public"."sendonce_dedup_versions" TO %s', granted.privilege_type, granted.grantee);
      -- The state table has its one row already, so its writers may lack INSERT.
      IF granted.privilege_type = 'UPDATE' THEN
        EXECUTE format('GRANT INSERT ON "public"."sendonce_dedup_versions" TO %s', granted.grantee);
      END IF;
    END LOOP;
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER TABLE "public"."sendonce_dedup_versions" OWNER TO %s', heir);
    END IF;
  END;
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  granted pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF to_regclass('"public"."sendonce_dedup_surveys"') IS NULL THEN
    CREATE TABLE "public"."sendonce_dedup_surveys" (namespace text COLLATE "C" PRIMARY KEY, has_legacy_keys boolean NOT NULL, surveyed_at timestamptz NOT NULL);
    FOR granted IN
      SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
      FROM pg_class, aclexplode(relacl) WHERE oid = '"public"."sendonce_dedup_state"'::regclass
    LOOP
      EXECUTE format('GRANT %s ON "public"."sendonce_dedup_surveys" TO %s', granted.privilege_type, granted.grantee);
      -- The state table has its one row already, so its writers may lack INSERT.
      IF granted.privilege_type = 'UPDATE' THEN
        EXECUTE format('GRANT INSERT ON "public"."sendonce_dedup_surveys" TO %s', granted.grantee);
      END IF;
    END LOOP;
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER TABLE "public"."sendonce_dedup_surveys" OWNER TO %s', heir);
    END IF;
  END;
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v3_claim_0"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_0" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v3_claim_1"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_0" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  DECLARE
    taken_by_both bigint;
  BEGIN
  INSERT INTO "public"."sendonce_dedup_keys_1" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS taken_by_both = ROW_COUNT;
    IF taken_by_both < taken THEN
      DELETE FROM "public"."sendonce_dedup_keys_0" AS given WHERE given.key = ANY ($4) AND given.namespace = $3 AND given.xmin = own AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0);
      taken := taken_by_both;
    END IF;
  END;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v3_claim_2"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_1" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v3_claim_3"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_1" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  DECLARE
    taken_by_both bigint;
  BEGIN
  INSERT INTO "public"."sendonce_dedup_keys_2" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS taken_by_both = ROW_COUNT;
    IF taken_by_both < taken THEN
      DELETE FROM "public"."sendonce_dedup_keys_1" AS given WHERE given.key = ANY ($4) AND given.namespace = $3 AND given.xmin = own AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0);
      taken := taken_by_both;
    END IF;
  END;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v3_claim_4"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_2" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v3_claim_5"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[])
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
#variable_conflict use_column
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  current_epoch bigint;
  own xid;
  taken bigint;
  refused json;
BEGIN
  SELECT epoch INTO STRICT current_epoch FROM "public"."sendonce_dedup_state";
  IF current_epoch <> $1 THEN
    RETURN json_build_object('epoch', current_epoch);
  END IF;
  PERFORM set_config('lock_timeout', $2, true);
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
  own := pg_current_xact_id()::xid;
  INSERT INTO "public"."sendonce_dedup_keys_2" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS older WHERE older.key = given.key AND older.namespace = $3 OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS taken = ROW_COUNT;
  DECLARE
    taken_by_both bigint;
  BEGIN
  INSERT INTO "public"."sendonce_dedup_keys_0" (namespace, key, fingerprint, topic, partition, "offset", note)
  SELECT $3, given.* FROM unnest($4, $5, $6, $7, $8, $9) AS given (key, fingerprint, topic, partition, "offset", note)
  WHERE EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0)
  ORDER BY key
  ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS taken_by_both = ROW_COUNT;
    IF taken_by_both < taken THEN
      DELETE FROM "public"."sendonce_dedup_keys_2" AS given WHERE given.key = ANY ($4) AND given.namespace = $3 AND given.xmin = own AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS mine WHERE mine.key = given.key AND mine.namespace = $3 AND mine.xmin = own OFFSET 0);
      taken := taken_by_both;
    END IF;
  END;
  PERFORM set_config('lock_timeout', lock_timeout_before, true);
  IF taken < cardinality($4) THEN
    SELECT json_agg(stored) INTO refused FROM unnest($4) AS given (key) CROSS JOIN LATERAL (
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_2" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_0" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
      UNION ALL
      (SELECT encode(key, 'hex') AS key, encode(fingerprint, 'hex') AS fingerprint, topic, partition, "offset"::text AS "offset", extract(epoch FROM processed_at)::float8 * 1000 AS processed_at_ms, note, result FROM "public"."sendonce_dedup_keys_1" AS stored WHERE stored.key = given.key AND stored.namespace = $3 AND stored.xmin <> own OFFSET 0)
    ) AS stored;
  END IF;
  RETURN json_build_object('epoch', current_epoch, 'taken', taken, 'started_at_ms', extract(epoch FROM now())::float8 * 1000, 'refused', refused);
END
$claim$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v3_claim_0"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[]) OWNER TO %s', heir);
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v3_claim_1"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[]) OWNER TO %s', heir);
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v3_claim_2"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[]) OWNER TO %s', heir);
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v3_claim_3"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[]) OWNER TO %s', heir);
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v3_claim_4"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[]) OWNER TO %s', heir);
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v3_claim_5"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.bytea[], pg_catalog.bytea[], pg_catalog.text[], pg_catalog.int4[], pg_catalog.int8[], pg_catalog.text[]) OWNER TO %s', heir);
    END IF;
  END;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

INSERT INTO "public"."sendonce_dedup_versions" (version) VALUES (2) ON CONFLICT DO NOTHING;

INSERT INTO "public"."sendonce_dedup_versions" (version) VALUES (3) ON CONFLICT DO NOTHING;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY['"public"."sendonce_dedup_v4_groups"']) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY[NULL]) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  granted pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF to_regclass('"public"."sendonce_dedup_v4_groups"') IS NULL THEN
    CREATE TABLE "public"."sendonce_dedup_v4_groups" (namespace text COLLATE "C" NOT NULL, digest bytea NOT NULL, entry text NOT NULL, announced_at timestamptz NOT NULL, PRIMARY KEY (namespace, digest));
    FOR granted IN
      SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
      FROM pg_class, aclexplode(relacl) WHERE oid = '"public"."sendonce_dedup_state"'::regclass
    LOOP
      EXECUTE format('GRANT %s ON "public"."sendonce_dedup_v4_groups" TO %s', granted.privilege_type, granted.grantee);
      -- The state table has its one row already, so its writers may lack INSERT.
      IF granted.privilege_type = 'UPDATE' THEN
        EXECUTE format('GRANT INSERT ON "public"."sendonce_dedup_v4_groups" TO %s', granted.grantee);
      END IF;
    END LOOP;
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER TABLE "public"."sendonce_dedup_v4_groups" OWNER TO %s', heir);
    END IF;
  END;
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

INSERT INTO "public"."sendonce_dedup_versions" (version) VALUES (4) ON CONFLICT DO NOTHING;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY[NULL]) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY['"public"."sendonce_dedup_v5_claim"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.int4, pg_catalog.int8, pg_catalog.text)', '"public"."sendonce_dedup_v5_offset"(pg_catalog.text, pg_catalog.text, pg_catalog.int4, pg_catalog.int8, pg_catalog.text, pg_catalog.int8, pg_catalog.text, pg_catalog.int8)']) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v5_claim"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.int4, pg_catalog.int8, pg_catalog.text)
RETURNS pg_catalog.json LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $claim$
DECLARE
  lock_timeout_before text := current_setting('lock_timeout');
  ignored text := set_config('lock_timeout', $2, true);
  new_key bytea := decode($4, 'hex');
  new_fingerprint bytea := decode($5, 'hex');
BEGIN
  CASE $1 % 6
  WHEN 0 THEN
    INSERT INTO "public"."sendonce_dedup_keys_0" (namespace, key, fingerprint, topic, partition, "offset", note)
    SELECT $3, new_key, new_fingerprint, $6, $7, $8, $9 FROM "public"."sendonce_dedup_state" WHERE epoch = $1
      AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" AS older WHERE older.key = new_key AND older.namespace = $3 OFFSET 0)
    ON CONFLICT DO NOTHING;
  WHEN 2 THEN
    INSERT INTO "public"."sendonce_dedup_keys_1" (namespace, key, fingerprint, topic, partition, "offset", note)
    SELECT $3, new_key, new_fingerprint, $6, $7, $8, $9 FROM "public"."sendonce_dedup_state" WHERE epoch = $1
      AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" AS older WHERE older.key = new_key AND older.namespace = $3 OFFSET 0)
    ON CONFLICT DO NOTHING;
  WHEN 4 THEN
    INSERT INTO "public"."sendonce_dedup_keys_2" (namespace, key, fingerprint, topic, partition, "offset", note)
    SELECT $3, new_key, new_fingerprint, $6, $7, $8, $9 FROM "public"."sendonce_dedup_state" WHERE epoch = $1
      AND NOT EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" AS older WHERE older.key = new_key AND older.namespace = $3 OFFSET 0)
    ON CONFLICT DO NOTHING;
  ELSE NULL;
  END CASE;
  ignored := set_config('lock_timeout', lock_timeout_before, true);
  IF FOUND THEN
    IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
      ignored := set_config('synchronous_commit', 'on', true);
    END IF;
    RETURN to_json(date_part('epoch', now()) * 1000);
  END IF;
  CASE $1 % 6
  WHEN 0 THEN RETURN "public"."sendonce_dedup_v3_claim_0"($1, $2, $3, ARRAY[new_key], ARRAY[new_fingerprint], ARRAY[$6], ARRAY[$7], ARRAY[$8], ARRAY[$9]);
  WHEN 1 THEN RETURN "public"."sendonce_dedup_v3_claim_1"($1, $2, $3, ARRAY[new_key], ARRAY[new_fingerprint], ARRAY[$6], ARRAY[$7], ARRAY[$8], ARRAY[$9]);
  WHEN 2 THEN RETURN "public"."sendonce_dedup_v3_claim_2"($1, $2, $3, ARRAY[new_key], ARRAY[new_fingerprint], ARRAY[$6], ARRAY[$7], ARRAY[$8], ARRAY[$9]);
  WHEN 3 THEN RETURN "public"."sendonce_dedup_v3_claim_3"($1, $2, $3, ARRAY[new_key], ARRAY[new_fingerprint], ARRAY[$6], ARRAY[$7], ARRAY[$8], ARRAY[$9]);
  WHEN 4 THEN RETURN "public"."sendonce_dedup_v3_claim_4"($1, $2, $3, ARRAY[new_key], ARRAY[new_fingerprint], ARRAY[$6], ARRAY[$7], ARRAY[$8], ARRAY[$9]);
  WHEN 5 THEN RETURN "public"."sendonce_dedup_v3_claim_5"($1, $2, $3, ARRAY[new_key], ARRAY[new_fingerprint], ARRAY[$6], ARRAY[$7], ARRAY[$8], ARRAY[$9]);
  END CASE;
END
$claim$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v5_offset"(pg_catalog.text, pg_catalog.text, pg_catalog.int4, pg_catalog.int8, pg_catalog.text, pg_catalog.int8, pg_catalog.text, pg_catalog.int8)
RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $offset$
DECLARE
  reached bigint;
BEGIN
  INSERT INTO "public"."sendonce_dedup_offsets" AS stored (namespace, topic, partition, next_offset, topic_id, reader) VALUES ($1, $2, $3, $4, $5, $7)
  ON CONFLICT (namespace, topic, partition) DO UPDATE SET reader = $7, updated_at = now(),
    next_offset = CASE WHEN $8 IS NULL THEN $4 WHEN stored.topic_id <> $5 THEN 0 WHEN stored.next_offset < $8 THEN stored.next_offset ELSE $4 END,
    topic_id = CASE WHEN stored.next_offset < $4 THEN coalesce($5, stored.topic_id) ELSE $5 END
  WHERE stored.next_offset < $4 OR stored.topic_id <> $5 OR $6 < stored.next_offset
  RETURNING CASE WHEN stored.xmax = 0 THEN 0 ELSE next_offset END INTO reached;
  IF reached < $8 THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP2', MESSAGE = 'the stored offset is only ' || reached;
  END IF;
END
$offset$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v5_claim"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.text, pg_catalog.int4, pg_catalog.int8, pg_catalog.text) OWNER TO %s', heir);
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v5_offset"(pg_catalog.text, pg_catalog.text, pg_catalog.int4, pg_catalog.int8, pg_catalog.text, pg_catalog.int8, pg_catalog.text, pg_catalog.int8) OWNER TO %s', heir);
    END IF;
  END;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

INSERT INTO "public"."sendonce_dedup_versions" (version) VALUES (5) ON CONFLICT DO NOTHING;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY[NULL]) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY['"public"."sendonce_dedup_v6_has_key"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.float8)']) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

CREATE OR REPLACE FUNCTION "public"."sendonce_dedup_v6_has_key"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.float8)
RETURNS boolean LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $key$
DECLARE
  wanted bytea := decode($3, 'hex');
BEGIN
  CASE $1 / 2 % 3
  WHEN 0 THEN
    IF EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" WHERE key = wanted AND namespace = $2 AND abs(date_part('epoch', processed_at) * 1000 - $4) < 1) THEN RETURN true; END IF;
    RETURN EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" WHERE key = wanted AND namespace = $2 AND abs(date_part('epoch', processed_at) * 1000 - $4) < 1);
  WHEN 1 THEN
    IF EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" WHERE key = wanted AND namespace = $2 AND abs(date_part('epoch', processed_at) * 1000 - $4) < 1) THEN RETURN true; END IF;
    RETURN EXISTS (SELECT FROM "public"."sendonce_dedup_keys_0" WHERE key = wanted AND namespace = $2 AND abs(date_part('epoch', processed_at) * 1000 - $4) < 1);
  WHEN 2 THEN
    IF EXISTS (SELECT FROM "public"."sendonce_dedup_keys_2" WHERE key = wanted AND namespace = $2 AND abs(date_part('epoch', processed_at) * 1000 - $4) < 1) THEN RETURN true; END IF;
    RETURN EXISTS (SELECT FROM "public"."sendonce_dedup_keys_1" WHERE key = wanted AND namespace = $2 AND abs(date_part('epoch', processed_at) * 1000 - $4) < 1);
  END CASE;
END
$key$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER FUNCTION "public"."sendonce_dedup_v6_has_key"(pg_catalog.int8, pg_catalog.text, pg_catalog.text, pg_catalog.float8) OWNER TO %s', heir);
    END IF;
  END;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

INSERT INTO "public"."sendonce_dedup_versions" (version) VALUES (6) ON CONFLICT DO NOTHING;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY['"public"."sendonce_dedup_v7_calls"']) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY[NULL]) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  granted pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF to_regclass('"public"."sendonce_dedup_v7_calls"') IS NULL THEN
    CREATE TABLE "public"."sendonce_dedup_v7_calls" (namespace text COLLATE "C" NOT NULL, key bytea NOT NULL, name text COLLATE "C" NOT NULL, result text, recorded_at timestamptz NOT NULL, PRIMARY KEY (key, namespace, name));
    FOR granted IN
      SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
      FROM pg_class, aclexplode(relacl) WHERE oid = '"public"."sendonce_dedup_state"'::regclass
    LOOP
      EXECUTE format('GRANT %s ON "public"."sendonce_dedup_v7_calls" TO %s', granted.privilege_type, granted.grantee);
      -- The state table has its one row already, so its writers may lack INSERT.
      IF granted.privilege_type = 'UPDATE' THEN
        EXECUTE format('GRANT INSERT ON "public"."sendonce_dedup_v7_calls" TO %s', granted.grantee);
      END IF;
    END LOOP;
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER TABLE "public"."sendonce_dedup_v7_calls" OWNER TO %s', heir);
    END IF;
  END;
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  deleter pg_catalog.text;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  FOR deleter IN
    SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
    FROM pg_class, aclexplode(relacl) WHERE oid = '"public"."sendonce_dedup_keys_0"'::regclass AND privilege_type = 'DELETE'
  LOOP
    EXECUTE format('GRANT DELETE ON "public"."sendonce_dedup_v7_calls" TO %s', deleter);
  END LOOP;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

INSERT INTO "public"."sendonce_dedup_versions" (version) VALUES (7) ON CONFLICT DO NOTHING;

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

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  elsewhere pg_catalog.regclass := pg_catalog.to_regclass('"sendonce_dedup_state"');
  stranger pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('"public"."sendonce_dedup_state"') THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY['"public"."sendonce_dedup_v9_home"']) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY[NULL]) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '"public"'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = 'SDUP1', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
  granted pg_catalog.record;
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  IF to_regclass('"public"."sendonce_dedup_v9_home"') IS NULL THEN
    CREATE TABLE "public"."sendonce_dedup_v9_home" (singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton), id text NOT NULL, table_oid oid NOT NULL, database_oid oid NOT NULL, database_name text NOT NULL);
    FOR granted IN
      SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
      FROM pg_class, aclexplode(relacl) WHERE oid = '"public"."sendonce_dedup_state"'::regclass
    LOOP
      EXECUTE format('GRANT %s ON "public"."sendonce_dedup_v9_home" TO %s', granted.privilege_type, granted.grantee);
      -- The state table has its one row already, so its writers may lack INSERT.
      IF granted.privilege_type = 'UPDATE' THEN
        EXECUTE format('GRANT INSERT ON "public"."sendonce_dedup_v9_home" TO %s', granted.grantee);
      END IF;
    END LOOP;
  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '"public"."sendonce_dedup_state"'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '"public"'::regnamespace, 'CREATE') THEN
      EXECUTE format('ALTER TABLE "public"."sendonce_dedup_v9_home" OWNER TO %s', heir);
    END IF;
  END;
  END IF;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;

DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
  INSERT INTO "public"."sendonce_dedup_v9_home" (id, table_oid, database_oid, database_name)
  SELECT id, '"public"."sendonce_dedup_v9_home"'::pg_catalog.regclass::pg_catalog.oid, (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()), pg_catalog.current_database()::text
  FROM (SELECT pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(to_char(applied_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US ') || current_database(), 'UTF8')), 'hex'), 12) AS id FROM "public"."sendonce_dedup_versions" WHERE version = 3) AS first ON CONFLICT DO NOTHING;
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;
