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
