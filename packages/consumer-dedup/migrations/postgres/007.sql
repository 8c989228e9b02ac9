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
