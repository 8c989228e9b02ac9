/**
 * What `--help` prints below the options of each command. The manual's page on the command is generated from it.
 *
 * The texts fit a terminal of 80 columns. They describe output, flags and exit codes; the steps of a repair belong in the runbook.
 */

export const programHelp = `
Connections:
  Kafka     the KAFKA_* variables, or flags such as --brokers
  Postgres  --postgres, DATABASE_URL or the PG* variables; needs the package pg
  Redis     --redis or REDIS_URL; needs the package ioredis or redis

--config reads all three connections from a module, and flags win over it.
--env-file loads variables as dotenv does, but its KAFKA_* settings win if it
alone names brokers. It is refused if the shell names other servers, or if a
line cannot be read. Pass secrets as variables, since other users of a host can
see a command line. If you have renamed sendonce's tables, pass --schema,
--outbox-table or --keys-table.

REDIS_URL may be only a cache. So where a database has sendonce's tables, only
doctor reads it, and other commands need --redis. One node of a Redis Cluster is
enough. If your client has a keyPrefix or your store a prefix, pass --config, or
both together as --redis-prefix.

If nothing names a server, a command uses the workspace's running "sendonce dev"
and its topic definitions. One that takes a single database uses that of the
package in which it runs.

Times and durations:
  duration       90s, 30min, 1H, 1.5h, 1h30m, "1 hour", 7d, 1w
  time           2026-03-01T12:00Z, 2026-03-01T13:00+01,
                 "2026-03-01 12:00:30 UTC"
  local time     2026-03-01T12:00, in this machine's zone; rewind refuses it
  date           2026-03-01, at midnight UTC; rewind refuses it

In --since and --until, a duration counts back from now. A day has 24 hours.
Months, years and dates such as 2026-11-31 are refused. So is 1M, which could
mean a minute or a month.
Only --timeout takes a number without a unit, as seconds. It rounds a duration
up to whole seconds.

Results go to stdout, with control characters escaped. Progress goes to stderr.
Each command takes --help, and each but dev takes --json.

A command that is printed as advice repeats your flags for connections and
tables. It has a placeholder in capitals, such as PASSWORD, for each secret. An
advised migrate uses DATABASE_URL if that names the same database. Otherwise,
replace OWNER with the role that owns the tables.

Exit codes:
  0    done
  1    failed
  2    invalid arguments
  3    part of the result is unknown
  130  interrupted`;

export const statusHelp = `
Columns:
  WAITING   the events in the outbox that have not reached Kafka
  LAG       the events that a group has not finished
  BEHIND    the age of the oldest of those, by its record's timestamp
  RETRYING  the events in retry topics; other retries show as lag

With holdKeys, LAG and BEHIND leave out finished events, and events that wait
behind a held key. status lists each group's ten oldest held keys; lag and
--json list all.

An event that waits after a NotYetError is no problem, and is listed with the
time at which it is due. Nor is a topic that sendonce pause has paused, unless
a member has not confirmed that.

A count is marked "up to" if it may be too high: a partition has no committed
offset, or a topic has over 200,000 dead letters.

Problems of a group, which do not affect the exit code:
  blocked   A partition is blocked, or its service pauses it while records wait.
            The cause appears within about 15 seconds, through its commits.
            If those fail or are slow, or with Kafka transactions or the
            KafkaJS API, only the service's log and health() have it.
  held      A record key is held, or a waiting event has used up half of its
            topic's retention.ms.
  crashing  An event has crashed its process, or a consumer has started three
            times at one position without advancing or closing.
  behind    The group is over a minute behind, or has unread records and no
            member. Topics that it has stopped subscribing to do not count.
  deleted   Kafka has deleted records that the group had not committed. Once the
            consumer moves on, only its log and health() show the loss.

The call of a handled, skipped or discarded event is a problem until you settle
it; see calls list --help.

Retry and dead-letter topics are recognised by their headers, or by an earlier
replay. Name any that are missed with --dead-letter-topic.

status changes nothing and joins no group. It leaves out the groups and topics
that this user may not describe, so "No problems." says nothing about those.

Exit codes:
  0  Everything was read, even if there are problems.
  3  Part of the result is unknown. With --group, that includes a topic that a
     running member reads and this user may not describe.`;

export const findHelp = `
find searches record keys, idempotency keys and the values of headers. If
nothing matches, it searches the events' JSON fields. It reads every partition,
so narrow it with --topic and --since.

An event's title is its type, if the module of --config exports the topic's
definition. Otherwise it is the header ce_type, or with --values the field
"type". No codec runs, so an encrypted or binary value shows no type.

A call is listed until its handler commits, or for longer if it is unsettled.

States of an event:
  scheduled  It is a delayed event that waits for its time.
  in-outbox  It waits for the relay.
  failed     Kafka has refused it, so it is a failed row.
  held-back  It waits behind a failed row.
  in-kafka   It has reached Kafka, and has a state in each group.

States in a group:
  waiting        The group has not finished the event. find names the obstacle.
  handled        The handler has committed, or onGiveUp in its place.
  duplicate      Another event with this idempotency key was handled.
  retrying       The event waits in a retry topic.
  dead-lettered  The event is in a dead-letter topic.
  replayed       Its dead letter was replayed, and is listed as another event.
  discarded      Its dead letter was given up.
  skipped        An operator gave the event up with skip.
  unknown        There is no evidence either way.

unknown does not mean lost. To prove that an event was handled, find needs its
idempotency key, so add the group's store with --postgres or --redis. There is
no proof if that key has expired, or if groups share a dedup.namespace. In
Redis, it is not found if dedup.tenant is set, or dedup.key computes it. In
Postgres, those options make duplicates unknown, and need a scan of the keys,
which find gives up after two seconds.

find changes nothing and joins no group. It leaves out the groups and topics
that this user may not describe.

Exit codes:
  0  Events were found.
  1  No event was found, or the command failed.
  3  Part of the result is unknown.`;

export const tailHelp = `
Columns:
  AT       PARTITION:OFFSET, or the state of an event that is not in Kafka yet
  AGE      by the record's timestamp, or when a delayed event is due
  TYPE     the event's type, as find reads it
  KEY      the record key
  OUTCOME  the state in each group; find --help explains the states

tail reads only the end of each partition, changes nothing and joins no group.
For more about one event, run find with TOPIC:PARTITION:OFFSET.

Of an outbox, it reads the newest 10,000 rows and the next 10,000 delayed
events. An older failure can be unknown to it. Without --follow, it merges
partitions by timestamp, so events with old timestamps may need a higher
--limit.

A failed event shows its error, even without --values. Your own errors may
quote the value, unless the consumer sets the option redact.

--follow reads the latest events again and again, and prints an event when it is
new or its outcome has changed. It says so when more than --limit events may
have arrived in between. Stop it with Ctrl-C.

Exit codes:
  0  Everything was read, even if there are no events.
  3  The topic does not exist, or part of the result cannot be read.`;

export const sendHelp = `
The value is one JSON value, in UTF-8 or UTF-16. If the module of --config
exports the topic's definition, that validates the event and computes its record
key, and a field that it would drop is refused. The --config of a running
"sendonce dev" counts too. Without a definition, the text is sent as it is.

The event goes straight to Kafka, and not through an outbox. Kafka in memory, as
of "sendonce dev" and "sendonce broker", needs no --cluster. For any other, the
error names the ID.

A copy has the event's record key, value, partition and own headers, of which
--header replaces those that it names. Consumers handle the copy of --again, and
skip that of --duplicate.

Exit codes:
  0  Kafka has acknowledged the event.
  1  It has not, so the event may or may not have arrived.
  2  The event or an argument is invalid, and nothing was sent.`;

export const runNowHelp = `
Only the event's due time changes, so a relay must run to publish it. Of several
databases, each one that has such an event is changed.

Exit codes:
  0  The event is due.
  1  No delayed event has this idempotency key, or the command failed.
  2  A database needs --force, or several of its events match. It is unchanged.`;

export const devHelp = `
Examples:
  sendonce dev --config src/events.ts -- node --watch src/main.ts
  sendonce dev -- npx prisma migrate dev
  sendonce dev -- psql

Servers:
  The services of one workspace or git repository share the servers, which end
  with the last dev. Each package has its own database. Postgres needs its
  programs and the package pg; without them, dev says so and goes on. Topics are
  not created automatically. On Windows, use WSL.

Data:
  Topics, offsets and rows outlast a restart. They are kept in
  $XDG_STATE_HOME/sendonce, by default in ~/.local/state/sendonce, and for root
  in /var/lib/sendonce, by the workspace's path. So a moved project starts
  empty. The broker ignores retention.ms. Beyond 64 MB, it deletes the oldest
  events that every group has read. Beyond 512 MB, it refuses sends to the
  largest topics.

Kafka's login:
  sendonce logs in by itself, and ignores your ssl, sasl, socketFactory and
  connectionOpener. Other clients connect without TLS, with the variables
  KAFKA_SASL_MECHANISM, KAFKA_SASL_USERNAME and KAFKA_SASL_PASSWORD that dev
  sets. For a tool of your own: sendonce dev -- printenv KAFKA_SASL_PASSWORD

Variables:
  dev sets KAFKA_BROKERS, DATABASE_URL, PGHOST, PGPORT, PGUSER, PGPASSWORD and
  PGDATABASE. It replaces every Postgres URL of the shell and of the .env files,
  up to the workspace's root, and blanks Kafka's other TLS and SASL variables.
  URLs that name different databases get different ones, and keep ?schema=.

  The files of the packages below the working directory count too. Packages that
  read one variable share its database, unless each runs its own sendonce dev.
  If their files name different ones, dev refuses a command such as turbo dev,
  unless you add --database. Turborepo runs in its loose mode, so that its tasks
  see the variables.

  Variables that spell such a URL in parts follow it. dev refuses to start
  beside any other database address, until you add --env DB_HOST=PGHOST and so
  on. For another kind of server, add --env DB_HOST=keep.

  It also sets SENDONCE_DEV, with which sendonce refuses every other broker and
  database. Your own code still reaches an address that is in no variable.

With --config, send and the page check events against the module's topic
definitions, as last saved. If Node cannot run its TypeScript, the project's tsx
does.

The exit code is the command's.`;

export const doctorHelp = `
Checks of Kafka:
  kafka.connection            Fails if a broker is unreachable.
  kafka.tls                   Fails if a broker refuses the handshake. Warns if
                              remote traffic is unencrypted or unverified.
  kafka.login                 Fails if a broker refuses the login.
  kafka.internal-topics       Warns if there are too few brokers to create
                              Kafka's own topics. It is absent without
                              DESCRIBE_CONFIGS on the cluster.
  kafka.topics                Fails if a named topic is missing.
  kafka.replication-factor    Fails at 1, and warns at 2.
  kafka.min-insync-replicas   Fails at 1, or if fewer replicas are in sync.
                              Warns if it equals the replication factor.
  kafka.unclean-elections     Fails if they are enabled.
  kafka.retry-topics          Fails if a --retry-topic or --dead-letter-topic is
                              missing. Also fails if one of these, or a topic
                              named like one, is compacted.
  kafka.write-caching         Warns if Redpanda's write caching is enabled.
  kafka.compaction            Warns if a topic of events has the policy compact
                              or compact,delete.
  kafka.short-retention       Warns if events are kept for under a day, or if
                              dead letters have a time or size limit.
  kafka.retention             Warns if retention.ms exceeds the retention of
                              idempotency keys. With Redis, pass
                              --key-retention.
  kafka.hanging-transactions  Fails if no coordinator will end an open
                              transaction.
  kafka.producer-churn        Warns if a partition has 1,000 producers, or 100
                              non-transactional ones that wrote at most 5
                              records.

Checks of Postgres:
  postgres.connection    Fails if the database is unreachable or read-only.
  postgres.fsync         Fails if fsync is off. Warns if synchronous_commit is
                         off.
  postgres.replicas      Warns if a connected replica is asynchronous.
  postgres.migrations    Fails if the tables, a required migration or one of its
                         objects is missing. Warns if an optional migration is
                         missing, if only the outbox or only the tables of
                         idempotency keys exist, or if the outbox's sequence is
                         behind its waiting rows.
  postgres.privileges    Fails if the role lacks a privilege that
                         migrate --grant gives.
  postgres.publications  Only advises on logical replication.
  postgres.kept-events   Warns if the keeping of sent events has stopped, or if
                         keepSentMs differs from that of --config.
  postgres.failed-rows   Fails if the outbox has a failed row.

Checks of Redis:
  redis.connection   Fails if Redis is unreachable.
  redis.eviction     Fails if a node may evict idempotency keys.
  redis.persistence  Warns if there is no append-only file.
  redis.memory       Warns if 80% of maxmemory is in use.

A check is unknown if a permission or a driver is missing. It is skipped if its
server is not configured.

Of several --postgres, each is checked by name, and the last gives the retention
of idempotency keys.

The checks adapt to Neon, Azure Event Hubs, Redpanda and ElastiCache, based on
their documentation and source. On Event Hubs, the checks of replication and of
producers are skipped.

Exit codes:
  0  No check has failed. There may be warnings.
  1  A check has failed or, with --strict, warned. The warning about the
     outbox's sequence never counts, and has "advisory": true in JSON.
  3  No check has failed, but one is unknown.`;

export const lagHelp = `
The lag is shown in records and in time, together with every held key. Topics
that this user may not describe are left out.`;

export const skipHelp = `
Only an event that fails, or waits after a NotYetError, can be skipped. It goes
to onGiveUp, or to the dead-letter topic with the code SKIPPED, or is dropped if
the consumer has neither. The later events of its record key then run. The
command waits up to --timeout for the consumer, which usually acts within ten
seconds.

skip does not work for a consumer that uses Kafka transactions or the KafkaJS
API. For those, and before any skip, see "Skip a failing event" in
docs/reference/runbook.md.

The skips of a group are stored as offset commits of GROUP.sendonce-skips.
Exclude that group from lag alerts. The command needs READ on it, and the
consumer needs DESCRIBE. Kafka keeps up to 80 skips of each partition, until
offsets.retention.minutes after the last. If a forgotten event is read again and
fails, skip it again.

Exit codes, with the state in --json:
  0 dead-lettered  The consumer has moved the event to its dead-letter topic.
  0 skipped        The consumer has dropped the event.
  0 handled        A retry succeeded before the skip. Unless the idempotency key
                   is found, the state is skipped instead.
  1                The event is not failing, or a skip would not help, as when
                   the dead-letter topic refuses writes.
  2 unconfirmed    Nothing was skipped, because the handler has made calls, or
                   the calls cannot be read. Confirm with --force.
  3 pending        The group has no member, or none has acted within --timeout.
                   The skip stays recorded, and a consumer acts on it later.`;

export const pauseHelp = `
Each instance obeys within about five seconds, and lets its running handlers
finish. A group's topics share its retry topics, so all retries wait while any
topic is paused. skip and dead-letters replay work meanwhile.

The command waits up to --timeout for each member to confirm. A member cannot
obey if it runs sendonce 0.13.0 or earlier, uses the KafkaJS API, or lacks
DESCRIBE on GROUP.sendonce-skips, where the request is stored. With Kafka
transactions, a member cannot confirm while an event keeps failing.

A pause lasts while the group has members, and otherwise until Kafka's
offsets.retention.minutes end. It does not keep Kafka from deleting old events.

Exit codes, with the state in --json:
  0 confirmed  Every member has confirmed, or the group has none.
  1 overruled  Another command has asked for the opposite meanwhile.
  3 pending    Some member has not confirmed. The request stays in force.`;

export const resumeHelp = `
It does not undo a service's own consumer.pause(). Exit codes are as for pause.`;

export const callsListHelp = `
A call is listed from its start until a handler commits with its result, or you
settle it. Calls that the provider has refused are left out.

Columns:
  CALL KEY  what the provider got as its idempotency key
  EVENT     TOPIC/TENANT/IDEMPOTENCY KEY
  AT        the event's position, for find
  OUTCOME   succeeded, or unknown if the call may or may not have had an effect

States, in the order of the list:
  unsettled  Its event was handled without its result. status reports these.
  open       Its event has not finished: it is retried, or was given up.
  recent     As open, but under a minute old, so it may be in flight.

Exit codes:
  0  Every store was read, even if there are calls.
  3  A store could not be read, or no database has sendonce's tables.`;

export const callsSettleHelp = `
Examples:
  sendonce calls settle CALL_KEY --result '{"id":"tr_1"}'
  sendonce calls settle CALL_KEY --forget
  sendonce calls settle --group billing --name analytics --forget

--result takes what the call's function would have returned, up to 64 KiB. If
that only returns fetchJson with a schema, give the provider's response. The
result is final unless the schema rejects it, and the handler must still reach
the call. A handled event takes no result: book or undo the effect, and pass
--forget.

--forget keeps a failure that has led the handler to a fallback, so that its
next run takes the same way. A provider that still knows the call key may answer
the next request with its first response.

The service may run meanwhile: a handler that has read the former records starts
again, and a call that has succeeded is forgotten only with --force. But a retry
that times out outdates what the provider has told you. So skip an event that is
still retried before you ask the provider.

For the steps, see "Unsettled calls" in docs/reference/runbook.md.

Exit codes:
  0  The call is settled, also if it was before. With --forget, that includes a
     call key that no record has.
  1  With --result, no record has the call key. Or the command failed.
  2  The arguments are invalid, or the call cannot take this result.
  3  The call was not found, and a store could not be read.`;

export const adoptHelp = `
sendonce's tables record their database and their Kafka cluster, and a group's
commits record its tables. A service that finds other ones is refused, since it
could send or take another environment's events. Check its database URL, brokers
and groupId first. A failover, a physical restore and pg_upgrade need no adopt.

--moved keeps every event and offset. With --group, a consumer then handles the
events again whose effects the tables show to be lost, but no others.

--copy gives the tables new IDs, so their service needs group IDs of its own if
it shares the original's cluster.

adopt refuses while a relay runs on the database, or a named group has members.
It can be repeated.`;

export const rewindHelp = `
rewind moves a stopped group back, so that it reads a period again and skips the
events that it has handled. With --again, it also deletes the period's
idempotency keys from Postgres, so that those events run again. It never moves a
partition forward. For the steps, see "Rewind a group" and "Handle events again"
in docs/reference/runbook.md.

The period is when the events were handled, not when they were published.
Without --again, the records' timestamps count too, since a skipped event has no
stored idempotency key. With Redis, only timestamps find the period, and --again
is refused.

--since earliest goes back to the oldest record that Kafka has. With --again,
every event then runs, also one whose idempotency key has expired. See "Rebuild
a read model" in docs/reference/runbook.md.

A retried event runs again at its first position, in order with the other events
of its record key. So the group can go back further than --since, by the retry
delays.

Partitions without a committed offset stay as they are, and so do idempotency
keys without a position. Even a preview scans the keys and downloads the
period's records, in one transaction that --timeout does not limit. So choose no
longer a period than you need.

The preview counts "up to" so many events without a stored idempotency key. That
count includes duplicates and ignored event types, which will not run. Events
that were given up with skip get another try. If later events of their record
key stay handled, they are counted apart, as givenUp in JSON.

A group ID that starts with - must come last, after --. Move it there in the
printed command too.

Warnings of every rewind, by their reason in --json:
  no-keys  Postgres has no idempotency keys of the namespace. That is normal
           with Redis. Without deduplication, every event takes effect twice.
  expired  Records without an idempotency key are older than the retention, so
           theirs may have expired. With Redis, the command assumes the default
           retention.

Further warnings with --again:
  gone              Handled events cannot return, as after retention or
                    compaction. They keep their idempotency keys.
  trimmed           With --since earliest, Kafka has deleted a topic's oldest
                    records.
  overwritten       An older event of a record key runs again, and a newer one
                    does not.
  overtaken         A newer event in a retry topic may run before an older one
                    of its record key.
  moved-keys        A record key has events in several partitions, which run
                    again in no certain order.
  old-calls         Events were handled over a day ago, so a provider may have
                    forgotten their call keys.
  behind            The database is behind the group's commits, as a copy is.
  shared-offsets    Different events were handled at one offset, as in a
                    recreated topic.
  shared-namespace  Another group uses the namespace, and an idempotency key
                    does not name its group.
  early-member      A member joined just before the deletion committed, and may
                    have skipped events.

Each warning says what to do. All but no-keys and early-member need --force.

Exit codes, with the state in --json:
  0 preview, rewound  There is no warning.
  1                   The command failed or refused, as when the group is
                      active, or --again finds no idempotency key.
  2 unconfirmed       Nothing was changed, because a warning needs --force.
                      Invalid arguments also exit with 2.
  3 preview, rewound  There is a warning.`;

export const migrateHelp = `
Run migrate as the owner of the tables. It also recreates a sequence, trigger,
index or supporting table of the outbox that a tool has dropped, and moves the
outbox's sequences past its rows.

A client can only lengthen the period for which sent events are kept, so use
--keep-sent to shorten it. --config supplies that value too. With --check, the
period is only compared. Before --keep-sent 0, remove the option keepSentMs from
your service.`;

export const verifyHelp = `
verify compares the outbox's kept copies of sent events with Kafka's committed
records, by idempotency key, record key and value. --json lists up to 1,000
events. For the steps after a loss, see docs/reference/losing-a-cluster.md.

Resent events go ahead of waiting ones, in their order, with their headers and
timestamps. Running the command twice resends each event once. In a compacted
topic, an event that a later kept event has replaced is never resent.

Each scan of the kept events may take an hour, regardless of --timeout and the
role's statement_timeout.

Reasons for holding a missing event back, until you name them in --accept:
  overtaken   The event would arrive after a later one with the same record key,
              as is common after an unclean election under traffic. Only this
              outbox's events count.
  expired     Retention or a purge may have removed the event.
  deleted     The topic is missing, or has nothing older than the event, so it
              may have been deleted on purpose.
  compacted   Another producer may have replaced the value, or the topic's
              settings are unreadable.
  renamed     A mirror's topic, ALIAS.TOPIC, may have the event. --mirror ALIAS
              reads that copy too.
  none-found  Kafka has none of the events, so the cluster may be wrong.
  no-key      The event has no idempotency key.
  renumbered  The outbox's ID sequence was reset, so the events' order is
              unknown.

Exit codes:
  0  Everything was checked. Nothing is missing, or all missing events are back
     in the outbox.
  1  Events are missing, or the command failed to run and printed no result.
  3  Some period or topic could not be checked, or all missing events are held
     back as expired or compacted.`;

export const uiHelp = `
The page is served on 127.0.0.1 only. From elsewhere, forward its --port with
SSH. The URL holds a token that changes at each start, and whoever has the token
can read your events. The page loads nothing from the network.

"Replay all" and "Discard all" act only on the dead letters that match the
filters. "Skip" shows the event's recorded calls, and confirming it acts like
skip --force. "Settle" and "Forget" act like calls settle with --result and
--forget.`;

export const relayHelp = `
Use relay for services that cannot run one, such as serverless functions. A
second relay waits to take over.

The command logs to stdout, and waits out outages of Kafka and Postgres. It
creates no tables, and fails at the start if it cannot reach Postgres. On
SIGTERM, it releases its lease and exits with 0.`;
