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
