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
