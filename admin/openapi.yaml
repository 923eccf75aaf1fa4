openapi: 3.1.0
info:
  title: hearsay admin API
  version: "1"
  description: |
    Services use this API to talk to the agent on their host. See docs/agent/http-api.md for examples.

    The agent rejects unknown fields and parameters. Later versions can add fields, events and codes to responses, so ignore
    those that you do not know. HEAD works wherever GET does.

    While the view of the node is not current, responses carry the header `Hearsay-Freshness`, with `pending` or `stale`.

    Each operation has two extensions. `x-read-only` tells whether the read-only address serves it. `x-errors` has its
    error codes, besides those of `x-common-errors`.
servers:
  - url: http://127.0.0.1:{port}
    description: The address in `hearsay agent -admin`. By default it is a Unix socket instead, with the host name localhost.
    variables: {port: {default: "8001"}}
security: []
x-common-errors: [bad_request, foreign_origin, read_only, not_found, method_not_allowed, too_large, content_type, bad_host]

paths:
  /v1/members:
    get:
      operationId: listMembers
      summary: List the members, with their addresses and metadata
      description: |
        A member must match all parameters. While the view is pending, the request fails. While it is stale, the response has
        the last good members. Without parameters, or with statuses that do not include up, it always shows the raw view.
      x-read-only: true
      x-errors: [pending, ended, stopping, refused]
      parameters:
        - {name: role, in: query, description: It has all these roles., schema: {$ref: "#/components/schemas/Texts"}}
        - {name: label, in: query, description: "It has all these labels: NAME=VALUE, or NAME for any value.", schema: {$ref: "#/components/schemas/Texts"}}
        - {name: service, in: query, description: It has all these services. An unhealthy one counts only if health asks for that., schema: {$ref: "#/components/schemas/Texts"}}
        - {name: zone, in: query, description: It is in one of these zones., schema: {$ref: "#/components/schemas/Texts"}}
        - {name: status, in: query, description: It has one of these statuses., schema: {type: array, items: {$ref: "#/components/schemas/MemberStatus"}}}
        - {name: health, in: query, description: Its health is one of these. That of the selected services counts if it is worse., schema: {type: array, items: {$ref: "#/components/schemas/Health"}}}
        - {name: available, in: query, description: "It can take work: it is up or suspect, not unhealthy, and without a closed port.", schema: {type: boolean}}
      responses:
        "200":
          description: The members that match, sorted by ID.
          content:
            application/json:
              schema:
                allOf: [{$ref: "#/components/schemas/ViewHeader"}]
                required: [members]
                properties:
                  members: {description: The live members., type: array, items: {$ref: "#/components/schemas/DescribedMember"}}
                  gone: {description: Those that are dead or removed., type: array, items: {$ref: "#/components/schemas/DescribedMember"}}
              example:
                version: 6
                hash: b6f6a3a172cef301
                self: n1
                observed_at: "2026-12-26T10:13:04.221082977Z"
                members:
                  - {id: n1, generation: 1.64b98b18, status: up, incarnation: 0, version: 1, roles: [web], labels: {shard: "7"}, app_version: 1.4.2,
                     endpoints: [{network: udp, address: "127.0.0.1:7946"}], services: [{name: http, address: "127.0.0.1:8080"}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/round-trips:
    get:
      operationId: listRoundTrips
      summary: List the live members, the nearest first
      x-read-only: true
      x-errors: []
      responses:
        "200":
          description: A member is missing until the node has measured it, or another member of its zone.
          content:
            application/json:
              schema:
                type: object
                required: [members]
                properties:
                  members:
                    type: array
                    items:
                      type: object
                      required: [id, round_trip]
                      properties:
                        id: {type: string}
                        round_trip: {$ref: "#/components/schemas/Nanoseconds"}
              example: {members: [{id: n1, round_trip: 0}, {id: n2, round_trip: 182784}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/metadata:
    get:
      operationId: getMetadata
      summary: List roles, labels, version and health
      x-read-only: true
      x-errors: [unknown_member]
      parameters: [{$ref: "#/components/parameters/member"}]
      responses:
        "200":
          description: The metadata of one member, or without the parameter of all members, live or gone.
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Metadata"
                  - {type: object, required: [members], properties: {members: {type: array, items: {$ref: "#/components/schemas/Metadata"}}}}
              example: {id: n1, roles: [web], labels: {shard: "7"}, version: 1.4.2, health: healthy}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: setMetadata
      summary: Change the metadata of this node
      x-read-only: false
      x-errors: [observer, ended, stopping, refused, timeout, not_saved]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              description: Omitted fields are unchanged.
              type: object
              properties:
                roles: {$ref: "#/components/schemas/Texts", description: Replaces all roles.}
                labels: {description: Sets these labels. null removes one., type: object, additionalProperties: {type: [string, "null"]}}
                version: {description: The version of the application., type: string}
            example: {roles: [web], version: 1.4.2, labels: {shard: "7", old: null}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/health:
    post:
      operationId: setHealth
      summary: Report the health of the member, or of one service
      description: The member shows the worse of this value and its health checks. A Go application does not undo a drain either.
      x-read-only: false
      x-errors: [observer, ended, stopping, refused, timeout, not_saved]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [health]
              properties:
                health: {$ref: "#/components/schemas/Health"}
                service: {description: "One of its services. By default, the whole member.", type: string}
            example: {health: healthy}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/services:
    post:
      operationId: setServices
      summary: Change the addresses of the services of this node
      x-read-only: false
      x-errors: [observer, ended, stopping, refused, timeout, not_saved]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [services]
              properties:
                services:
                  description: Sets these services, each to a port or to an IP address with a port. null removes one. Other services are unchanged.
                  type: object
                  additionalProperties: {type: [string, integer, "null"]}
            example: {services: {http: 8080, grpc: "10.0.0.7:9090", old: null}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/checks:
    get:
      operationId: listChecks
      summary: List the health checks of the agent
      x-read-only: true
      x-errors: []
      responses:
        "200":
          description: The configured checks.
          content:
            application/json:
              schema:
                type: object
                required: [checks]
                properties:
                  checks:
                    type: array
                    items:
                      type: object
                      required: [name, kind, state, since, output]
                      properties:
                        name: {type: string}
                        kind: {type: string, enum: [http, tcp, program, ttl]}
                        state: {type: string, enum: [pending, passing, warning, failing]}
                        services: {$ref: "#/components/schemas/Texts", description: Omitted if the check covers the member.}
                        since: {$ref: "#/components/schemas/Time", description: When the state began.}
                        output: {description: Up to 512 bytes of the last output., type: string}
              example: {checks: [{name: alive, kind: ttl, state: passing, since: "2026-12-26T10:13:04.221082977Z", output: 12 jobs done}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/renew:
    post:
      operationId: renewCheck
      summary: Renew a TTL health check
      description: A check that is unknown, or of another kind, is rejected.
      x-read-only: false
      x-errors: [ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [check]
              properties:
                check: {description: Its name., type: string}
                output: {description: Human-readable output., type: string}
                failing: {description: Fails the check immediately., type: boolean}
                warning: {description: Renews it with a warning., type: boolean}
            example: {check: alive, output: 12 jobs done}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/converge:
    post:
      operationId: converge
      summary: Wait until the node has joined, and all live members have its changes
      description: The server sets no timeout.
      x-read-only: true
      x-errors: [ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                apart_from_quarantines: {description: "Let each member hide those that it has quarantined. Otherwise the wait lasts as long as the quarantine.", type: boolean}
            example: {}
      responses:
        "200":
          description: All live members have the changes.
          content:
            application/json:
              schema:
                allOf: [{$ref: "#/components/schemas/Convergence"}]
                properties:
                  apart_from_quarantines: {description: "The views differ, because a quarantine hides a member.", type: boolean}
              example: {version: 3, hash: 8af55b7e4383d4e9, members: 2}
        default: {$ref: "#/components/responses/Error"}

  /v1/safe-to-discard:
    post:
      operationId: waitSafeToDiscard
      summary: Wait until the cluster does not need the volumes of some stopped members
      description: |
        Ask a member that stays and is ready. Only the status 200 permits deleting the volumes. If the condition does not hold in
        time, the error has the code timeout, and says what is missing.
      x-read-only: true
      x-errors: [observer, ended, stopping, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [members]
              properties:
                members: {$ref: "#/components/schemas/Texts", description: "The node IDs of 1 to 1,000 members, without the one that is asked."}
                abandon: {$ref: "#/components/schemas/Texts", description: "The data whose loss is accepted: placement/NAME for a map or sharded service, cluster-state, or volume/ID for what the cluster does not know on one volume. Where an error says to add -abandon NAME, add NAME here."}
                timeout: {$ref: "#/components/schemas/Duration", description: The default is 1m.}
            example: {members: [n1, n2], timeout: 5m}
      responses:
        "200":
          description: The volumes may be deleted, unless the members run again first.
          content:
            application/json:
              schema:
                type: object
                required: [safe]
                properties:
                  safe: {description: Always true., type: boolean}
              example: {safe: true}
        default: {$ref: "#/components/responses/Error"}

  /v1/events:
    get:
      operationId: followEvents
      summary: Follow the events of the node
      x-read-only: true
      x-errors: [busy]
      parameters:
        - {name: members, in: query, description: The second line is the event members_listed. Nothing is sent while the view is pending., schema: {type: boolean}}
      responses:
        "200":
          description: A stream. The schema describes one line. The first one is a full topology_updated.
          content:
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/Event"}
              example: {at: "2026-12-26T10:13:04.221459178Z", event: isolated, recovered: false}
        default: {$ref: "#/components/responses/Error"}

  /v1/owners:
    get:
      operationId: getOwners
      summary: Find the owners of a key, and whether this node holds it
      x-read-only: true
      x-errors: [pending, unknown_placement, ended, stopping, refused, timeout]
      parameters:
        - {name: key, in: query, required: true, allowEmptyValue: true, description: "Any bytes, percent-encoded.", schema: {type: string}}
        - {name: placement, in: query, description: The name of the placement., schema: {type: string, default: ""}}
      responses:
        "200":
          description: The owners, as this node sees them.
          content:
            application/json:
              schema:
                type: object
                required: [name, epoch, shard, shards, owners, holds, fence, valid_seconds]
                properties:
                  name: {type: string}
                  epoch: {$ref: "#/components/schemas/Hash", description: Equal epochs mean equal owners.}
                  shard: {description: The shard of the key., type: integer}
                  shards: {description: The total number of shards., type: integer}
                  owners: {description: The primary comes first. Empty if no member may own shards., type: array, items: {$ref: "#/components/schemas/Member"}}
                  holds: {description: This node holds the key. It is false for a placement that has no quorum or is not in the agent's configuration., type: boolean}
                  fence: {description: "The fencing token, which increases whenever the leaseholder changes. 0 unless holds is true.", type: integer, format: int64}
                  valid_seconds: {description: "The length of the lease, measured from before the request was sent. 0 unless holds is true.", type: number}
                  freshness: {$ref: "#/components/schemas/Freshness"}
              example:
                {name: jobs, epoch: 70d94fed7b21e1c4, shard: 1, shards: 4, holds: true, fence: 1798279984221, valid_seconds: 0.5,
                 owners: [{id: n1, generation: 1.64b98b18, status: up, incarnation: 0, version: 1, services: [{name: http, address: "127.0.0.1:8080"}]}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/lock/acquire:
    post:
      operationId: acquireLock
      summary: Wait for a lock of the quorum
      description: Work may begin after the first renewal, which must come within four probe intervals.
      x-read-only: false
      x-errors: [no_quorum, lock_held, busy, ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              properties:
                name: {description: 1 to 128 bytes., type: string}
                timeout: {$ref: "#/components/schemas/Duration", description: "By default, the request waits until the client disconnects."}
                ttl: {$ref: "#/components/schemas/Duration", description: "The length of the lease, up to 1h. The default and the minimum are four probe intervals."}
                try: {description: "Fail with lock_held if the lock has a holder, and with timeout if the quorum does not decide within ten probe intervals.", type: boolean}
            example: {name: billing, timeout: 1m}
      responses:
        "200":
          description: The lock is granted.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Lock"}
              example: {name: billing, token: 1798421642184}
        default: {$ref: "#/components/responses/Error"}

  /v1/lock/begin-run:
    post:
      operationId: beginRun
      summary: Wait for a lock, and keep it only if its work has not succeeded in this period
      description: If the run is due, go on as after /v1/lock/acquire, and record a success before the release.
      x-read-only: false
      x-errors: [no_quorum, lock_held, busy, ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name, every]
              properties:
                name: {description: 1 to 128 bytes., type: string}
                every: {$ref: "#/components/schemas/Duration", description: "The period, of at least 1s. Days begin at midnight UTC."}
                timeout: {$ref: "#/components/schemas/Duration", description: "By default, the request waits until the client disconnects."}
                ttl: {$ref: "#/components/schemas/Duration", description: As for /v1/lock/acquire.}
                try: {description: As for /v1/lock/acquire., type: boolean}
            example: {name: backup, every: 24h}
      responses:
        "200":
          description: The decision.
          content:
            application/json:
              schema:
                type: object
                required: [due]
                properties:
                  due: {description: Whether the lock is granted., type: boolean}
                  token: {description: The fencing token of a run that is due., type: integer}
                  last_run: {$ref: "#/components/schemas/Time", description: "The start of the last successful run, rounded to a minute or a shorter period."}
              example: {due: true, token: 1798421642184, last_run: "2027-01-07T03:00:00Z"}
        default: {$ref: "#/components/responses/Error"}

  /v1/lock/record-run:
    post:
      operationId: recordRun
      summary: Record that the run of /v1/lock/begin-run has succeeded
      description: The node keeps trying until the last lease is over.
      x-read-only: false
      x-errors: [lock_lost, ended, stopping, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Lock"}
            example: {name: backup, token: 1798421642184}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/lock/renew:
    post:
      operationId: renewLock
      summary: Get a lease on an acquired lock
      description: Only a release ends a lease early. After lock_lost, stop the work within the last lease, and release the lock.
      x-read-only: false
      x-errors: [lock_lost, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              allOf: [{$ref: "#/components/schemas/Lock"}]
              properties:
                wait: {description: "Respond when the next renewal is due, or as soon as the lock is lost.", type: boolean}
                stopping: {description: "The client is ending its work after lock_lost. A leaving node then renews until its leave timeout is over.", type: boolean}
            example: {name: billing, token: 1798421642184, wait: true}
      responses:
        "200":
          description: The lease.
          content:
            application/json:
              schema:
                type: object
                required: [valid_seconds, margin_seconds]
                properties:
                  valid_seconds: {description: "Nobody else gets the lock for this long, measured from before the request was sent.", type: number}
                  margin_seconds: {description: Begin to stop the work when only this much is left. An election leaves more., type: number}
              example: {valid_seconds: 3.6, margin_seconds: 0.75}
        default: {$ref: "#/components/responses/Error"}

  /v1/lock/release:
    post:
      operationId: releaseLock
      summary: Pass a lock on at once
      description: The work must have stopped. The request also succeeds if the lock is lost or released.
      x-read-only: false
      x-errors: []
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Lock"}
            example: {name: billing, token: 1798421642184}
      responses:
        "200":
          description: This process no longer holds the lock for the client.
          content:
            application/json:
              schema:
                type: object
                properties:
                  warning: {description: "Present if nothing was released: the lock is lost or released, or another process has granted it.", type: string}
              example: {}
        default: {$ref: "#/components/responses/Error"}

  /v1/quorum/status:
    post:
      operationId: getQuorum
      summary: Describe the quorum
      description: The node calls the leader. Without one, it responds with what it knows, also while its view is pending or stale.
      x-read-only: false
      x-errors: [no_quorum, ended, stopping, refused, timeout]
      requestBody: {$ref: "#/components/requestBodies/Empty"}
      responses:
        "200":
          description: The group.
          content:
            application/json:
              schema:
                type: object
                required: [state, group, recoveries, leader, voters, candidates, sessions, locks, findings]
                properties:
                  state: {description: Only a ready group grants locks., type: string, enum: [forming, ready, no_leader]}
                  group: {description: "The ID of the group, or empty.", type: string}
                  recoveries: {description: The number of recoveries that led to this group., type: integer}
                  leader: {description: "The node ID of the Raft leader, or empty.", type: string}
                  voters:
                    type: array
                    items:
                      type: object
                      required: [member, zone, persistent, present]
                      properties:
                        member: {type: string}
                        zone: {type: string}
                        persistent: {description: The vote outlasts a clean stop., type: boolean}
                        present: {description: "The member is running, and still has its vote.", type: boolean}
                  candidates: {description: The number of running members that may vote., type: integer}
                  sessions: {description: The number of processes that use the group., type: integer}
                  locks:
                    description: "Up to 1,000 held locks, sorted by name."
                    type: array
                    items:
                      allOf: [{$ref: "#/components/schemas/Lock"}]
                      required: [member]
                      properties:
                        member: {type: string}
                        seconds_left: {description: "The lock passes on after this time, unless it is renewed.", type: number}
                        stranded: {description: The holder no longer renews the lock., type: boolean}
                  findings: {$ref: "#/components/schemas/Findings"}
              example:
                {state: ready, group: 220557702e79732b, recoveries: 0, leader: n1, candidates: 1, sessions: 1, findings: [],
                 voters: [{member: n1, zone: "", persistent: true, present: true}], locks: [{name: billing, member: n1, token: 1798421642184, seconds_left: 4.6}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/quorum/free:
    post:
      operationId: freeLock
      summary: Free a lock whose holder has stopped
      description: If the holder is merely cut off, the lock gets a second one. The request is refused while the holder renews.
      x-read-only: false
      x-errors: [no_quorum, ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [token], properties: {token: {description: The holder's fencing token., type: integer, format: int64}}}
            example: {token: 1798421642184}
      responses:
        "200":
          description: The lock is no longer held under that token.
          content:
            application/json:
              schema: {type: object, required: [name], properties: {name: {description: The name of the lock., type: string}}}
              example: {name: billing}
        default: {$ref: "#/components/responses/Error"}

  /v1/quorum/remove:
    post:
      operationId: removeVoter
      summary: Take the vote from a member that has stopped for good
      x-read-only: false
      x-errors: [no_quorum, ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [id], properties: {id: {type: string}}}
            example: {id: n3}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/quorum/recover:
    post:
      operationId: recoverQuorum
      summary: Replace a group that has lost most of its voters for good
      description: Send it to one candidate. If the other candidates are merely cut off, each lock gets a second holder.
      x-read-only: false
      x-errors: [no_quorum, ended, stopping, refused, timeout]
      requestBody: {$ref: "#/components/requestBodies/Empty"}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/placements:
    get:
      operationId: listPlacements
      summary: List the owners of all shards
      x-read-only: true
      x-errors: [pending, ended, stopping, refused, timeout]
      responses:
        "200":
          description: The placements, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [placements]
                properties:
                  placements:
                    type: array
                    items:
                      type: object
                      required: [name, epoch, owners]
                      properties:
                        name: {type: string}
                        epoch: {$ref: "#/components/schemas/Hash", description: Equal epochs mean equal owners.}
                        owners: {description: "The IDs of the owners of each shard, primary first.", type: array, items: {$ref: "#/components/schemas/TextsOrNull"}}
                        freshness: {$ref: "#/components/schemas/Freshness"}
              example: {placements: [{name: jobs, epoch: 70d94fed7b21e1c4, owners: [[n1], [n1], [n2], [n2]]}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/kv:
    get:
      operationId: readKeys
      summary: Read values and counters of the cluster state
      x-read-only: true
      x-errors: [unknown_key, no_kv, not_loaded, ended, stopping, refused]
      parameters:
        - {name: key, in: query, description: Only this key. Cannot be combined with prefix., schema: {type: string}}
        - $ref: "#/components/parameters/prefix"
      responses:
        "200":
          description: One entry with the parameter key, and otherwise a list that is sorted by key.
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Entry"
                  - {type: object, required: [entries], properties: {entries: {type: array, items: {$ref: "#/components/schemas/Entry"}}}}
              example: {entries: [{key: logo, base64: iVBORw==}, {key: signups, counter: 1}]}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: writeKeys
      summary: Apply writes atomically and in order
      description: After too_few and unconfirmed, the writes were applied. After any other error, nothing was written.
      x-read-only: false
      x-errors: [no_kv, not_loaded, full, too_few, unconfirmed, ended, stopping, refused, busy]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              description: At least one of writes and wait.
              type: object
              properties:
                writes: {type: array, items: {$ref: "#/components/schemas/Write"}}
                wait:
                  description: Respond once this many members have the writes, this one included. By default, they must be in the node's file, or on another member if it has none.
                  oneOf: [{type: integer}, {const: all}]
                timeout: {$ref: "#/components/schemas/Duration", description: The timeout for the confirmation., default: 10s}
            example: {writes: [{set: ban/10.0.0.7, value: abuse, for: 1h}, {add: signups, amount: 1}, {remove: logo}], wait: all}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/kv/changes:
    get:
      operationId: followKeys
      summary: Follow values and counters
      x-read-only: true
      x-errors: [no_kv, not_loaded, ended, stopping, refused, busy]
      parameters:
        - $ref: "#/components/parameters/prefix"
        - {name: freshness, in: query, description: "After complete, report the freshness of the view and every change to it.", schema: {type: boolean}}
      responses:
        "200":
          description: A stream. The schema describes one line. The existing entries come first, then complete, and then the changes.
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Entry"
                  - {type: object, required: [key, removed], properties: {key: {type: string}, removed: {const: true}}}
                  - {type: object, required: [complete], properties: {complete: {const: true}}}
                  - {type: object, required: [freshness], properties: {freshness: {$ref: "#/components/schemas/Freshness"}}}
              example: {key: signups, counter: 2}
        default: {$ref: "#/components/responses/Error"}

  /v1/kv/export:
    get:
      operationId: exportState
      summary: Export the cluster state of all types
      x-read-only: true
      x-errors: [no_kv, not_loaded, ended, stopping, refused, busy]
      responses:
        "200":
          description: A finite stream. The schema describes one line. The version comes first, then values and counters, and the total last.
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - {type: object, required: [hearsay_export], properties: {hearsay_export: {type: integer}}}
                  - $ref: "#/components/schemas/Entry"
                  - $ref: "#/components/schemas/RawEntry"
                  - {type: object, required: [total_entries], properties: {total_entries: {type: integer}}}
              example: {type: 3128405961, field: 1, key_base64: Y2hlY2tvdXQ=, base64: AQ==, writer: "6129484611666145821", written_ms: 1798279984221}
        default: {$ref: "#/components/responses/Error"}

  /v1/kv/backup:
    get:
      operationId: backUpState
      summary: Export the stored entries of the cluster state at one instant
      x-read-only: true
      x-errors: [no_kv, not_loaded, ended, stopping, refused, busy]
      responses:
        "200":
          description: A finite stream. The schema describes one line. The version comes first, and the total last.
          content:
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/StateBackupLine"}
              example: {total_entries: 20}
        default: {$ref: "#/components/responses/Error"}

  /v1/kv/import:
    post:
      operationId: importState
      summary: Import cluster state as new writes
      description: After the error unconfirmed, some or all keys were written. After any other error, none were.
      x-read-only: false
      x-errors: [no_kv, not_loaded, ended, stopping, refused, busy, full, timeout, unconfirmed]
      parameters:
        - $ref: "#/components/parameters/prefix"
        - {name: key, in: query, description: Only this key. It cannot be combined with prefix., schema: {type: string}}
        - {name: type, in: query, description: Only the message with this full name., schema: {type: string}}
        - {name: replace, in: query, description: Also remove the selected keys that the body lacks., schema: {type: boolean}}
        - {name: whole, in: query, description: "With replace: the body is complete, although it is neither a backup nor an export of Consul.", schema: {type: boolean}}
        - {name: dry_run, in: query, description: Write nothing., schema: {type: boolean}}
        - {name: partial, in: query, description: Accept what is intact of a truncated or damaged body., schema: {type: boolean}}
        - {name: wait, in: query, description: "A number of members, or all. The default is 1 if the node has a file, and otherwise all.", schema: {type: string}}
        - {name: timeout, in: query, schema: {$ref: "#/components/schemas/Duration", default: 5m}}
        - {name: changes, in: query, description: Report each key that differs., schema: {type: boolean}}
        - {name: progress, in: query, description: Report each batch of writes., schema: {type: boolean}}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {description: "A backup, an export, a kv.db, or the output of consul kv export.", type: string}
            example: '{"key":"flags/checkout","value":"on"}'
      responses:
        "200":
          description: A finite stream that ends with the result. The schema describes one line.
          content:
            application/x-ndjson:
              schema:
                type: object
                properties:
                  change:
                    type: object
                    required: [action, type, field, key_base64]
                    properties:
                      action: {enum: [add, change, remove]}
                      type: {type: integer, format: int64}
                      field: {type: integer}
                      key_base64: {$ref: "#/components/schemas/Bytes"}
                  progress: {$ref: "#/components/schemas/ImportResult"}
                  result: {$ref: "#/components/schemas/ImportResult"}
                  failure:
                    description: An error after the first line of changes or progress. It accompanies the result.
                    type: object
                    required: [code, error]
                    properties: {code: {$ref: "#/components/schemas/Code"}, error: {type: string}}
              example: {result: {added: 1, changed: 0, unchanged: 0, removed: 0, expired: 0, written: 1}}
        default: {$ref: "#/components/responses/Error"}

  /v1/fields:
    get:
      operationId: listFields
      summary: List the fields of the typed cluster state
      x-read-only: true
      x-errors: [no_kv, not_loaded, ended, stopping, refused, timeout]
      parameters:
        - {name: local, in: query, description: Use only the node's own schemas. A read-only address does so for all of /v1/fields., schema: {type: boolean}}
      responses:
        "200":
          description: The fields that members describe or that have keys.
          content:
            application/json:
              schema:
                type: object
                required: [fields]
                properties:
                  fields: {type: array, items: {$ref: "#/components/schemas/Field"}}
                  gaps:
                    description: The members that may use fields without describing them.
                    type: array
                    items: {type: object, required: [members, reason], properties: {members: {type: array, items: {type: string}}, reason: {type: string}}}
              example: {fields: [{name: app.v1.Control.4, type: 3128405961, number: 4, status: dropped, keys: 3}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/fields/value:
    get:
      operationId: readField
      summary: Read one typed value
      x-read-only: true
      x-errors: [unknown_field, unknown_key, no_kv, not_loaded, ended, stopping, refused, timeout]
      parameters:
        - $ref: "#/components/parameters/field"
        - $ref: "#/components/parameters/schemaMember"
        - {name: key, in: query, description: Required for a map., schema: {type: string}}
      responses:
        "200":
          description: The value.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FieldEntry"}
              example: {key: checkout, value: true}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: writeField
      summary: Change one typed value
      description: Give exactly one of set, add and remove. After too_few and unconfirmed, the write was applied.
      x-read-only: false
      x-errors: [unknown_field, no_kv, not_loaded, full, too_few, unconfirmed, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [field]
              properties:
                field: {type: string}
                key: {description: Required for a map., type: string}
                member: {description: Use only the schema of this member., type: string}
                set: {description: The value in the protobuf JSON mapping.}
                add: {description: The amount for a counter., type: integer}
                remove: {const: true}
                wait:
                  description: Respond once this many members have the change, this one included. By default, it must be in the node's file, or on another member if it has none.
                  oneOf: [{type: integer}, {const: all}]
                timeout: {$ref: "#/components/schemas/Duration", description: The timeout for the confirmation., default: 10s}
            example: {field: Control.flags, key: checkout, set: true, wait: all}
      responses:
        "200":
          description: The effect of the request.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FieldResult"}
              example: {outcome: written}
        default: {$ref: "#/components/responses/Error"}

  /v1/fields/entries:
    get:
      operationId: listFieldEntries
      summary: List the keys and values of a field
      x-read-only: true
      x-errors: [unknown_field, no_kv, not_loaded, ended, stopping, refused, timeout]
      parameters:
        - $ref: "#/components/parameters/field"
        - $ref: "#/components/parameters/schemaMember"
        - $ref: "#/components/parameters/prefix"
        - {name: after, in: query, description: Only the keys that follow this one., schema: {type: string}}
        - {name: limit, in: query, description: The largest number of lines., schema: {type: integer}}
      responses:
        "200":
          description: A finite stream in the order of the keys. The schema describes one line.
          content:
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/FieldEntry"}
              example: {key: checkout, value: true}
        default: {$ref: "#/components/responses/Error"}

  /v1/fields/changes:
    get:
      operationId: followField
      summary: Follow the keys and values of a field
      x-read-only: true
      x-errors: [unknown_field, busy, no_kv, not_loaded, ended, stopping, refused, timeout]
      parameters:
        - $ref: "#/components/parameters/field"
        - $ref: "#/components/parameters/schemaMember"
        - $ref: "#/components/parameters/prefix"
      responses:
        "200":
          description: A stream. The schema describes one line. The existing entries come first, then complete, and then the changes. The freshness can come at any time.
          content:
            application/x-ndjson:
              schema:
                allOf: [{$ref: "#/components/schemas/FieldEntry"}]
                properties: {removed: {const: true}, complete: {const: true}, freshness: {$ref: "#/components/schemas/Freshness"}}
              example: {key: checkout, value: true}
        default: {$ref: "#/components/responses/Error"}

  /v1/fields/clear:
    post:
      operationId: clearField
      summary: Remove the keys of a field or message that no member uses
      description: It takes several writes. If it stops halfway, the error says how many keys were removed.
      x-read-only: false
      x-errors: [unknown_field, no_kv, not_loaded, full, too_few, unconfirmed, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              properties:
                name: {description: "A message, or a message and the number of a field.", type: string}
                unreadable: {description: "In a field that is in use, remove only the keys of another type or rule.", type: boolean}
                force: {description: Clear even if it is unknown whether a member needs the keys., type: boolean}
                wait:
                  description: Respond once this many members have the change, this one included. By default, it must be in the node's file, or on another member if it has none.
                  oneOf: [{type: integer}, {const: all}]
                timeout: {$ref: "#/components/schemas/Duration", description: The timeout for the confirmation., default: 10s}
            example: {name: app.v1.Control.4}
      responses:
        "200":
          description: The effect of the request.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FieldResult"}
              example: {outcome: written, cleared: 3}
        default: {$ref: "#/components/responses/Error"}

  /v1/maps/list:
    post:
      operationId: listMaps
      summary: List the sharded maps of all members
      x-read-only: false
      x-errors: [pending, observer, ended, stopping, refused, busy, timeout]
      requestBody: {$ref: "#/components/requestBodies/Empty"}
      responses:
        "200":
          description: A map appears once for each version of its schema or settings.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MapCatalog"}
              example: {maps: [{name: links, type: app.v1.Link, shards: 256, copies: 3, members: [n1]}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/maps/schema:
    post:
      operationId: getMapSchema
      summary: Get the schema of the values of a map
      x-read-only: false
      x-errors: [unknown_map, pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MapTarget"}
            example: {map: links}
      responses:
        "200":
          description: The schema by which the node converts values now.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MapSchema"}
              example: {type: google.protobuf.StringValue}
        default: {$ref: "#/components/responses/Error"}

  /v1/maps/get:
    post:
      operationId: getMapEntry
      summary: Read a key of a map
      x-read-only: false
      x-errors: [unknown_map, unknown_key, pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MapKeyRequest"}
            example: {map: links, key: docs}
      responses:
        "200":
          description: The latest confirmed value.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MapEntry"}
              example: {key: docs, value: {url: /docs}, version: 9f3c61d2a07be415}
        default: {$ref: "#/components/responses/Error"}

  /v1/maps/entries:
    post:
      operationId: listMapEntries
      summary: List a page of the keys and values of a map
      description: The keys are in ascending order of their bytes. One that exists throughout is on exactly one page.
      x-read-only: false
      x-errors: [unknown_map, pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MapPageRequest"}
            example: {map: links}
      responses:
        "200":
          description: A page. It can be empty although more follow.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MapPage"}
              example: {entries: [{key: docs, value: {url: /docs}}], percent: 100}
        default: {$ref: "#/components/responses/Error"}

  /v1/maps/put:
    post:
      operationId: putMapEntries
      summary: Write keys of a map
      description: After the error unconfirmed, some or all keys may have been written. After any other error, none were.
      x-read-only: false
      x-errors: [unknown_map, conflict, unconfirmed, pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MapPutRequest"}
            example: {map: links, entries: [{key: docs, value: {url: /docs}}]}
      responses:
        "200":
          description: All in-sync replicas have the keys.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MapPutResult"}
              example: {written: 1, expired: 0}
        default: {$ref: "#/components/responses/Error"}

  /v1/maps/delete:
    post:
      operationId: deleteMapEntry
      summary: Delete a key of a map
      description: The key need not exist. After the error unconfirmed, it may have been deleted.
      x-read-only: false
      x-errors: [unknown_map, conflict, unconfirmed, pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              allOf: [{$ref: "#/components/schemas/MapKeyRequest"}]
              properties:
                if_version: {description: Delete the key only if it has this version., type: string}
            example: {map: links, key: docs}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/backup:
    post:
      operationId: backUp
      summary: Save all maps and the cluster state of one instant
      description: If the backup fails after it has begun, its last line has the field failure, and the connection breaks.
      x-read-only: false
      x-errors: [unknown_map, pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                map: {description: "Only this map, and no cluster state.", type: string}
                member: {description: Use only this member and its schema., type: string}
            example: {map: links}
      responses:
        "200":
          description: A finite stream, which is the file of the backup. The schema describes one line.
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/BackupHeader"
                  - $ref: "#/components/schemas/BackupRecord"
                  - {type: object, required: [state], properties: {state: {description: The lines of the cluster state begin., const: follows}}}
                  - $ref: "#/components/schemas/StateBackupLine"
                  - {type: object, required: [crc32c], properties: {crc32c: {description: The checksum of all earlier lines., type: integer}}}
                  - {type: object, required: [failure], properties: {failure: {type: string}}}
              example: {map: links, key: docs, encoded: CgUvZG9jcw==}
        default: {$ref: "#/components/responses/Error"}

  /v1/maps/changes:
    post:
      operationId: watchMap
      summary: Follow the keys of a map
      x-read-only: false
      x-errors: [unknown_map, pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              allOf: [{$ref: "#/components/schemas/MapTarget"}]
              properties:
                prefix: {description: Only the keys that begin with this text., type: string}
            example: {map: links}
      responses:
        "200":
          description: A stream. The schema describes one line. The present keys come first, then complete, and then the latest state of each key that changes or expires.
          content:
            application/x-ndjson:
              schema:
                allOf: [{$ref: "#/components/schemas/MapEntry"}]
                properties:
                  removed: {description: The key was deleted or has expired., const: true}
                  complete: {description: The reader has all present keys., const: true}
                  failure: {description: Why some changes cannot be read until the next complete., type: string}
              example: {complete: true}
        default: {$ref: "#/components/responses/Error"}

  /v1/call:
    post:
      operationId: call
      summary: Call a method on members
      x-read-only: false
      x-errors: [no_match, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              allOf: [{$ref: "#/components/schemas/Receivers"}]
              description: At most one of json, text and request. The answers have the same form.
              required: [method]
              properties:
                method: {type: string}
                json: {description: "The request as JSON. For a method with a schema, it follows the protobuf JSON mapping."}
                text: {description: The request as text., type: string}
                request: {$ref: "#/components/schemas/Bytes", description: The encoded request.}
            example: {method: echo, text: hi, role: [web], timeout: 5s}
      responses:
        "200":
          description: One answer for each receiver, even if all have failed.
          content:
            application/json:
              schema: {type: object, required: [answers], properties: {answers: {type: array, items: {$ref: "#/components/schemas/Answer"}}}}
              example:
                answers:
                  - {member: n1, text: hi}
                  - {member: n2, failure: no_handler, error: the member does not handle this method, not_called: true}
        default: {$ref: "#/components/responses/Error"}

  /v1/publish:
    post:
      operationId: publish
      summary: Publish a message to a topic
      description: Without wait, the first messages of a process wait for up to 10 s until all members know that it publishes, and are unconfirmed for as long as they do not. The header Hearsay-Timeout, such as 500ms, limits that wait to half of its value.
      x-read-only: false
      x-errors: [observer, ended, stopping, refused, busy, timeout, unconfirmed]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: At most one of text, base64 and json. If the agent's schema declares the topic, the payload must be JSON in any of these forms.
              required: [topic]
              properties:
                topic: {type: string}
                text: {description: The payload as text., type: string}
                base64: {$ref: "#/components/schemas/Bytes", description: The payload as bytes.}
                json: {description: The payload as JSON.}
                wait: {$ref: "#/components/schemas/Duration", description: How long to wait until all live subscribers have queued the message.}
            example: {topic: deploy, text: v1.4.2, wait: 5s}
      responses:
        "200":
          description: The node has queued the message. With wait, so have all live subscribers.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Empty"}
              example: {}
        default: {$ref: "#/components/responses/Error"}

  /v1/subscribe:
    post:
      operationId: subscribe
      summary: Follow the messages of a topic
      x-read-only: false
      x-errors: [observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [topic], properties: {topic: {type: string}}}
            example: {topic: deploy}
      responses:
        "200":
          description: A stream. The schema describes one line. missed is the notice that earlier messages may have been missed. The first line is a notice, and the end of the stream counts as one.
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - {type: object, required: [missed], properties: {missed: {const: true}}}
                  - {type: object, required: [sender, text], properties: {sender: {type: string}, text: {type: string}, decoded: {description: "The JSON of a typed message, if a member describes it."}}}
                  - {type: object, required: [sender, base64], properties: {sender: {type: string}, base64: {$ref: "#/components/schemas/Bytes"}, decoded: {description: "The JSON of a typed message, if a member describes it."}}}
                  - {type: object, required: [sender, json], properties: {sender: {type: string}, json: {description: A message of a topic in the agent's schema.}}}
              example: {sender: n1, text: v1.4.2}
        default: {$ref: "#/components/responses/Error"}

  /v1/methods:
    post:
      operationId: listMethods
      summary: Ask members which methods they handle
      x-read-only: false
      x-errors: [no_match, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              allOf: [{$ref: "#/components/schemas/Receivers"}]
              properties:
                method: {description: "Only this method, with its schemas.", type: string}
            example: {timeout: 5s}
      responses:
        "200":
          description: The methods, sorted by name. If members describe one differently, it has an entry for each description.
          content:
            application/json:
              schema:
                type: object
                required: [methods, without, failed]
                properties:
                  methods:
                    type: array
                    items:
                      type: object
                      required: [name, request_type, response_type, members]
                      properties:
                        name: {type: string}
                        request_type: {description: "The full name of the message, or empty for plain bytes.", type: string}
                        response_type: {type: string}
                        request_schema: {$ref: "#/components/schemas/Bytes", description: An encoded FileDescriptorSet. Omitted for a well-known type.}
                        response_schema: {$ref: "#/components/schemas/Bytes"}
                        members: {$ref: "#/components/schemas/Texts", description: The members that handle it.}
                  without: {$ref: "#/components/schemas/Texts", description: The members that handle none of them.}
                  failed: {description: The members whose methods are unknown., type: array, items: {$ref: "#/components/schemas/Answer"}}
              example: {methods: [{name: echo, request_type: "", response_type: "", members: [n1]}], without: [n2], failed: []}
        default: {$ref: "#/components/responses/Error"}

  /v1/open-calls:
    get:
      operationId: listOpenCalls
      summary: List the calls that the node waits for or handles
      x-read-only: true
      x-errors: [ended, stopping, refused, timeout]
      responses:
        "200":
          description: The calls, the oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [calls]
                properties:
                  calls:
                    type: [array, "null"]
                    items:
                      type: object
                      required: [method, caller, waiting, answered, age]
                      properties:
                        method: {type: string}
                        caller: {type: string}
                        waiting: {$ref: "#/components/schemas/TextsOrNull", description: The members that have not answered.}
                        answered: {type: integer}
                        age: {$ref: "#/components/schemas/Nanoseconds"}
              example: {calls: [{method: echo, caller: n1, waiting: [n2], answered: 1, age: 1500000}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/status:
    get:
      operationId: getStatus
      summary: Describe the node, or one member
      x-read-only: true
      x-errors: [unknown_member]
      parameters: [{$ref: "#/components/parameters/member"}]
      responses:
        "200":
          description: The status of the node, or with the parameter that member.
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/NodeStatus"
                  - allOf: [{$ref: "#/components/schemas/Member"}]
                    properties:
                      metadata:
                        type: object
                        properties:
                          roles: {$ref: "#/components/schemas/Texts"}
                          labels: {$ref: "#/components/schemas/Labels"}
                          version: {type: string}
              example: {id: n2, generation: 1.f3f3d230, status: up, incarnation: 0, version: 1, metadata: {roles: [web]}}
        default: {$ref: "#/components/responses/Error"}

  /v1/metrics:
    get:
      operationId: getMetrics
      summary: Read the metrics
      x-read-only: true
      x-errors: []
      responses:
        "200":
          description: The text format of Prometheus.
          content:
            text/plain:
              schema: {type: string}
              example: "hearsay_members{status=\"up\"} 2\n"
        default: {$ref: "#/components/responses/Error"}

  /v1/state:
    get:
      operationId: getMemberState
      summary: Read a member's state in encoded form
      description: The annex of a placement is omitted because it contains a secret.
      x-read-only: true
      x-errors: [unknown_member, ended, stopping, refused, timeout]
      parameters: [{name: member, in: query, required: true, description: A node ID., schema: {type: string}}]
      responses:
        "200":
          description: One message for each type of state.
          content:
            application/json:
              schema:
                type: object
                required: [id, types]
                properties:
                  id: {type: string}
                  types:
                    type: array
                    items:
                      type: object
                      required: [type_id, slots, message]
                      properties:
                        type_id: {description: A hash of the full name of the message., type: integer, format: int64}
                        slots: {description: The number of fields and map entries that the member has written., type: integer}
                        message: {$ref: "#/components/schemas/Bytes"}
              example: {id: n2, types: [{type_id: 3128405961, slots: 1, message: CgN3ZWI=}]}
        default: {$ref: "#/components/responses/Error"}

  /v1/diagnose:
    post:
      operationId: diagnose
      summary: Collect findings from all members
      x-read-only: false
      x-errors: [ended, stopping, refused, busy, timeout]
      requestBody: {$ref: "#/components/requestBodies/Empty"}
      responses:
        "200":
          description: What `hearsay doctor` prints.
          content:
            application/json:
              schema:
                type: object
                required: [findings, examined, keys]
                properties:
                  findings: {$ref: "#/components/schemas/Findings"}
                  examined: {$ref: "#/components/schemas/TextsOrNull", description: The members that have answered.}
                  keys: {$ref: "#/components/schemas/Keys"}
              example: {findings: [], examined: [n1, n2], keys: []}
        default: {$ref: "#/components/responses/Error"}

  /v1/reports:
    post:
      operationId: collectReports
      summary: Collect the gauges and findings of libraries from other members
      description: >-
        Only members that take part in a quorum or run a map answer. The others are neither in
        `answered` nor in `silent`. The node waits for up to 2 s. The header Hearsay-Timeout, such as 500ms,
        limits that to four fifths of its value.
      x-read-only: false
      x-errors: [pending, observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [prefixes]
              properties:
                prefixes: {$ref: "#/components/schemas/Texts", description: Selects each library whose name begins with one of them.}
                members: {$ref: "#/components/schemas/Texts", description: The members to ask. The default is all.}
            example: {prefixes: [job/]}
      responses:
        "200":
          description: The latest report of each selected library on each member.
          content:
            application/json:
              schema:
                type: object
                required: [reports, answered]
                properties:
                  reports:
                    type: array
                    items:
                      type: object
                      required: [member, library]
                      properties:
                        member: {type: string}
                        library: {type: string}
                        gauges: {type: object, additionalProperties: {type: number}}
                        findings: {$ref: "#/components/schemas/Findings"}
                  answered: {$ref: "#/components/schemas/Texts", description: "The members that have sent their reports, which may be none."}
                  silent: {$ref: "#/components/schemas/Texts", description: The members that have given no valid answer in time.}
              example: {reports: [{member: n2, library: job/backup, gauges: {last_run_timestamp_seconds: 1795341600}}], answered: [n1, n2]}
        default: {$ref: "#/components/responses/Error"}

  /v1/reload:
    post:
      operationId: reload
      summary: Reload the configuration, as SIGHUP does
      description: An invalid configuration is rejected, and changes nothing.
      x-read-only: false
      x-errors: [ended, stopping, refused, timeout, not_saved]
      requestBody: {$ref: "#/components/requestBodies/Empty"}
      responses:
        "200":
          description: The settings that have a new value.
          content:
            application/json:
              schema:
                type: object
                required: [changed, need_restart]
                properties:
                  changed: {$ref: "#/components/schemas/Texts", description: Those that the agent has applied.}
                  need_restart: {$ref: "#/components/schemas/Texts", description: Those that keep their old value until a restart.}
                  warnings: {$ref: "#/components/schemas/Texts", description: About settings that are discarded or have no effect.}
              example: {changed: [labels, agent.checks], need_restart: [zone]}
        default: {$ref: "#/components/responses/Error"}

  /v1/log-level:
    post:
      operationId: setLogLevel
      summary: Set the log level
      x-read-only: false
      x-errors: []
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [level], properties: {level: {type: string, enum: [debug, info, warn, error]}}}
            example: {level: debug}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/join:
    post:
      operationId: join
      summary: Merge the clusters of some nodes with this one
      description: The server sets no timeout.
      x-read-only: false
      x-errors: [observer, ended, stopping, refused, busy, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [addresses], properties: {addresses: {$ref: "#/components/schemas/Texts", description: Each is a host with a port.}}}
            example: {addresses: ["10.0.0.7:7946"]}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/forget:
    post:
      operationId: forget
      summary: Remove a dead member
      x-read-only: false
      x-errors: [not_dead, observer, ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [id], properties: {id: {type: string}}}
            example: {id: n3}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/quarantine:
    post:
      operationId: quarantine
      summary: Make this node ignore a member or some addresses for a time
      x-read-only: false
      x-errors: [invalid_quarantine, ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              allOf: [{$ref: "#/components/schemas/QuarantineTarget"}]
              required: [for]
              properties: {for: {$ref: "#/components/schemas/Duration"}}
            example: {id: n3, for: 10m}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/release:
    post:
      operationId: release
      summary: Lift a quarantine
      x-read-only: false
      x-errors: [invalid_quarantine, not_quarantined, ended, stopping, refused, timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/QuarantineTarget"}
            example: {id: n3}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/leave-timeout:
    get:
      operationId: getLeaveTimeout
      summary: Get the time that a service needs to leave
      description: |
        A Go service of package app answers with its agent.leave_timeout, which "hearsay leave" uses unless it is given -timeout.
        Agents and other nodes answer without a timeout.
      x-read-only: true
      x-errors: []
      responses:
        "200":
          description: The timeout to send to /v1/leave.
          content:
            application/json:
              schema:
                type: object
                properties: {timeout: {$ref: "#/components/schemas/Duration"}}
              example: {timeout: 25s}
        default: {$ref: "#/components/responses/Error"}

  /v1/leave:
    post:
      operationId: leave
      summary: Leave the cluster and stop the agent
      description: |
        The node drains for up to half of the timeout, leaves and stops, as after SIGTERM. The leave continues if the client
        disconnects. If no other member has received the last writes, the error is unconfirmed, and the node has still stopped.
      x-read-only: false
      x-errors: [ended, stopping, refused, timeout, unconfirmed]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {timeout: {$ref: "#/components/schemas/Duration", description: Up to 10 minutes. The default is the agent's -leave-timeout.}}
            example: {timeout: 5s}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

components:
  parameters:
    member: {name: member, in: query, description: Only the member with this node ID., schema: {type: string}}
    prefix: {name: prefix, in: query, description: Only the keys that begin with it., schema: {type: string}}
    field: {name: field, in: query, required: true, description: "A message and its field, such as app.v1.Control.flags. The package is optional.", schema: {type: string}}
    schemaMember: {name: member, in: query, description: Use only the schema of the member with this node ID., schema: {type: string}}

  requestBodies:
    Empty:
      required: true
      content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}, example: {}}}

  responses:
    Done:
      description: Success.
      content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}, example: {}}}
    Error:
      description: An error, whose code determines the HTTP status.
      content:
        application/json:
          schema:
            type: object
            required: [code, error]
            properties:
              code: {$ref: "#/components/schemas/Code"}
              error: {description: A human-readable message that can change between releases., type: string}
          example: {code: not_dead, error: 'hearsay: not a dead member: "n2"'}

  schemas:
    Code:
      description: The stable name of an error. x-status is its HTTP status.
      type: string
      oneOf:
        - {const: bad_request, x-status: 400, description: The body or a parameter is invalid.}
        - {const: invalid_quarantine, x-status: 400, description: The target or the duration of the quarantine is invalid.}
        - {const: foreign_origin, x-status: 403, description: A web page has sent the request.}
        - {const: read_only, x-status: 403, description: The read-only address does not serve the operation.}
        - {const: not_found, x-status: 404, description: There is no such path.}
        - {const: unknown_member, x-status: 404, description: The node does not know the member.}
        - {const: unknown_key, x-status: 404, description: The key has neither a value nor a counter.}
        - {const: unknown_map, x-status: 404, description: No running member offers the sharded map.}
        - {const: unknown_field, x-status: 404, description: "No running member describes the field, or it has no keys to clear."}
        - {const: unknown_placement, x-status: 404, description: "No member has opened the placement, or the node cannot compute its owners."}
        - {const: no_match, x-status: 404, description: No live member matches the filter. Nobody was called.}
        - {const: method_not_allowed, x-status: 405, description: Use one of the methods in the Allow header.}
        - {const: not_dead, x-status: 409, description: The member is not dead.}
        - {const: not_quarantined, x-status: 409, description: There is no such quarantine.}
        - {const: observer, x-status: 409, description: The node is only an observer.}
        - {const: ended, x-status: 409, description: The node has stopped.}
        - {const: conflict, x-status: 409, description: The key of a map has another version than if_version. Nothing was written.}
        - {const: lock_held, x-status: 409, description: The lock has another holder.}
        - {const: lock_lost, x-status: 409, description: The lock cannot be renewed.}
        - {const: too_few, x-status: 409, description: Fewer live members keep cluster state than wait asks for. The writes were applied.}
        - {const: too_large, x-status: 413, description: "The body, the request of a call, a key or a value is too large."}
        - {const: content_type, x-status: 415, description: The body is not marked as application/json.}
        - {const: bad_host, x-status: 421, description: "Over TCP, the header Host names another host."}
        - {const: refused, x-status: 422, description: "The node rejected the request and changed nothing."}
        - {const: no_quorum, x-status: 501, description: The node is not set up to take part in a quorum.}
        - {const: no_kv, x-status: 501, description: The agent runs without -kv.}
        - {const: pending, x-status: 503, description: The node does not know its cluster yet. Try again later.}
        - {const: not_loaded, x-status: 503, description: The agent has not loaded the cluster state yet. Try again later.}
        - {const: stopping, x-status: 503, description: The node drains or leaves. Ask another node.}
        - {const: busy, x-status: 503, description: "Too many requests are waiting, or too many streams are open. Try again later."}
        - {const: timeout, x-status: 504, description: The node has not finished in time. It may still make the change.}
        - {const: unconfirmed, x-status: 504, description: The wait for the file or for other members has failed. The writes were applied. Those of a sharded map may have been.}
        - {const: full, x-status: 507, description: The cluster state has reached its memory limit.}
        - {const: not_saved, x-status: 507, description: "The change is published, but the agent cannot write the file that keeps it across restarts."}

    Empty: {type: object, properties: {}}
    Texts: {type: array, items: {type: string}}
    TextsOrNull: {type: [array, "null"], items: {type: string}}
    Labels: {type: object, additionalProperties: {type: string}}
    Bytes: {type: string, contentEncoding: base64, pattern: "^[A-Za-z0-9+/]*=*$"}
    Time: {type: string, format: date-time}
    Duration: {description: "Such as 500ms, 10s or 1h30m.", type: string, pattern: "^(0|([0-9.]+(ns|us|µs|ms|s|m|h))+)$"}
    Lock:
      type: object
      required: [name, token]
      properties:
        name: {type: string}
        token: {description: "The fencing token, which is greater for each holder.", type: integer, format: int64}
    Nanoseconds: {type: integer, format: int64}
    Hash: {type: string, pattern: "^[0-9a-f]{16}$"}
    Address: {description: "An IP address with a port, such as 10.0.0.1:7946 or [fd00::1]:7946.", type: string}
    Generation: {description: "Identifies one process of a member, such as 1.64b98b18. It changes when the member restarts.", type: string}
    MemberStatus: {type: string, enum: [unknown, joining, up, suspect, leaving, dead, removed]}
    Health: {type: string, enum: [unreported, healthy, degraded, unhealthy]}
    Freshness:
      description: A pending node does not know its cluster yet, and a stale one serves its last good data. A missing field means current.
      type: string
      enum: [current, pending, stale]

    Endpoints:
      description: Where a member receives the gossip.
      type: [array, "null"]
      items:
        type: object
        required: [network, address]
        properties:
          network: {description: "Such as udp, quic or tcp.", type: string}
          address: {$ref: "#/components/schemas/Address"}
          scope: {description: "The private network in which the address is valid, if any.", type: string}

    Member:
      type: object
      required: [id, generation, status, incarnation, version]
      properties:
        id: {type: string}
        generation: {$ref: "#/components/schemas/Generation"}
        status: {$ref: "#/components/schemas/MemberStatus"}
        incarnation: {description: Increases when the member refutes a suspicion or a report of its death., type: integer}
        version: {description: Counts the changes of its entry within a generation., type: integer}
        endpoints: {$ref: "#/components/schemas/Endpoints"}
        services:
          description: Where other hosts reach its services. An unhealthy service is absent until it recovers.
          type: array
          items: {type: object, required: [name, address], properties: {name: {type: string}, address: {$ref: "#/components/schemas/Address"}}}
        service_health:
          description: The health of each service that has one, including the unhealthy ones.
          type: object
          additionalProperties: {$ref: "#/components/schemas/Health"}
        zone: {type: string}
        health: {$ref: "#/components/schemas/Health", description: Omitted if the application has reported none.}
        wire_min: {description: The oldest version of the wire format that it understands., type: integer}
        wire_max: {description: The newest one., type: integer}
        accusers: {$ref: "#/components/schemas/Texts", description: Up to 7 members that suspect it.}
        evidence: {description: What the suspecting members found at its address., type: string, enum: [no_answer, closed_port, other_node]}
        returning: {description: It is dead only because it delays its return. Calls and cluster state reach it., type: boolean}
        unreachable: {description: "It is a suspect whose port is closed, or at whose address another node answers. It is not available.", type: boolean}

    DescribedMember:
      allOf: [{$ref: "#/components/schemas/Member"}]
      required: [roles, labels, app_version]
      properties:
        roles: {$ref: "#/components/schemas/Texts"}
        labels: {$ref: "#/components/schemas/Labels"}
        app_version: {description: The version of its application., type: string}

    Metadata:
      type: object
      required: [id, roles, labels, version, health]
      properties:
        id: {type: string}
        roles: {$ref: "#/components/schemas/Texts"}
        labels: {$ref: "#/components/schemas/Labels"}
        version: {description: The version of the application., type: string}
        health: {$ref: "#/components/schemas/Health"}

    ViewHeader:
      type: object
      required: [version, hash, self, observed_at]
      properties:
        version: {description: Increases with each change of this node's list. Each node counts differently., type: integer, format: int64}
        hash: {$ref: "#/components/schemas/Hash", description: Two nodes with the same hash show the same live members.}
        self: {description: The ID of this node., type: string}
        observed_at: {$ref: "#/components/schemas/Time"}
        freshness: {$ref: "#/components/schemas/Freshness"}
        quarantines:
          type: array
          items:
            allOf: [{$ref: "#/components/schemas/QuarantineTarget"}]
            required: [until]
            properties: {until: {$ref: "#/components/schemas/Time"}}

    QuarantineTarget:
      description: Exactly one of id, address and prefix.
      type: object
      properties:
        id: {type: string}
        address: {$ref: "#/components/schemas/Address"}
        prefix: {description: Such as 10.9.0.0/16., type: string}

    Convergence:
      type: object
      required: [version, hash, members]
      properties:
        version: {type: integer, format: int64}
        hash: {$ref: "#/components/schemas/Hash"}
        members: {description: The number of live members., type: integer}

    Unreachable:
      description: No member reaches this node at the addresses that it advertises.
      type: object
      required: [advertised, observed]
      properties:
        advertised: {$ref: "#/components/schemas/Endpoints"}
        observed: {$ref: "#/components/schemas/Address", description: The source address of its datagrams as others see it.}
        shared_with: {description: A member that advertises the same address., type: string}

    Event:
      type: object
      required: [at, event]
      properties:
        at: {$ref: "#/components/schemas/Time"}
      oneOf:
        - description: With ?members=true, the live members at the start of the stream.
          required: [members]
          properties:
            event: {const: members_listed}
            freshness: {$ref: "#/components/schemas/Freshness"}
            members: {type: array, items: {$ref: "#/components/schemas/DescribedMember"}}
        - description: A member has changed. A slow reader gets the net change, and loses none.
          required: [changes, member]
          properties:
            event: {const: member_changed}
            changes:
              description: joined, left and died come alone.
              type: array
              items: {type: string, enum: [joined, left, died, restarted, labels, roles, services, health, version, addresses, status]}
            member: {$ref: "#/components/schemas/DescribedMember"}
            before: {$ref: "#/components/schemas/DescribedMember", description: Omitted for joined.}
        - allOf: [{$ref: "#/components/schemas/ViewHeader"}]
          description: The members have changed, not counting their metadata.
          required: [live, gone, full, changed, joined, left, dead]
          properties:
            event: {const: topology_updated}
            live: {type: integer}
            gone: {type: integer}
            full: {description: changed has all members., type: boolean}
            changed: {description: A member with the status unknown is forgotten or in quarantine., type: [array, "null"], items: {$ref: "#/components/schemas/Member"}}
            joined: {$ref: "#/components/schemas/Texts"}
            restarted: {$ref: "#/components/schemas/Texts"}
            left: {$ref: "#/components/schemas/Texts"}
            dead: {$ref: "#/components/schemas/Texts"}
            quarantined: {$ref: "#/components/schemas/Texts"}
        - description: A member has a new status.
          required: [member, from]
          properties: {event: {const: member_status_changed}, member: {$ref: "#/components/schemas/Member"}, from: {$ref: "#/components/schemas/MemberStatus"}}
        - description: A member reports another health.
          required: [member, from]
          properties: {event: {const: member_health_changed}, member: {$ref: "#/components/schemas/Member"}, from: {$ref: "#/components/schemas/Health"}}
        - allOf: [{$ref: "#/components/schemas/Convergence"}]
          description: All live members have received every change that this node has seen.
          properties: {event: {const: converged}}
        - description: No member answers this node.
          required: [recovered]
          properties: {event: {const: isolated}, recovered: {type: boolean}}
        - description: This node sees fewer than half of the recent members.
          required: [live, known, recovered]
          properties: {event: {const: majority_lost}, live: {type: integer}, known: {type: integer}, recovered: {type: boolean}}
        - description: Others have declared this node dead, and it stays out for a time.
          required: [until]
          properties: {event: {const: return_delayed}, until: {$ref: "#/components/schemas/Time"}}
        - description: This node is a member again.
          required: [out_seconds, reason]
          properties: {event: {const: returned}, out_seconds: {type: number}, reason: {type: string, enum: [pause, silence, unreachable, unnoticed, packet_loss]}}
        - allOf: [{$ref: "#/components/schemas/Unreachable"}]
          required: [recovered]
          properties: {event: {const: address_unreachable}, recovered: {type: boolean}}
        - description: A member with two transports answers only on the second one.
          required: [member, network, fallback, recovered]
          properties: {event: {const: fallback_route_used}, member: {type: string}, network: {type: string}, fallback: {type: string}, recovered: {type: boolean}}
        - description: A seed does not answer.
          required: [address]
          properties: {event: {const: seed_unresponsive}, address: {$ref: "#/components/schemas/Address"}}
        - description: Many nodes join through this one at once.
          properties: {event: {const: seed_busy}}
        - description: This node rejects the state of other members because state_memory is too small.
          required: [limit]
          properties: {event: {const: state_memory_exceeded}, limit: {type: integer}}
        - description: A message could not be sent.
          required: [target, error]
          properties: {event: {const: send_failed}, target: {$ref: "#/components/schemas/Address"}, error: {type: string}}
        - description: Another process uses the ID of this node, which stops.
          required: [generation, address]
          properties: {event: {const: superseded}, generation: {$ref: "#/components/schemas/Generation"}, address: {$ref: "#/components/schemas/Address"}, id_in_use: {type: boolean}}
        - description: Another node has removed this one, which continues with a new generation.
          required: [old, new]
          properties: {event: {const: evicted}, old: {$ref: "#/components/schemas/Generation"}, new: {$ref: "#/components/schemas/Generation"}}
        - description: This reader was too slow, and has lost events. A full topology_updated follows.
          required: [missed]
          properties: {event: {const: lagged}, missed: {type: integer}}
        - description: The node has stopped. This is the last line.
          required: [reason]
          properties: {event: {const: ended}, reason: {type: string}}

    Field:
      type: object
      required: [name, type, number, status, keys]
      properties:
        name: {description: It has numbers in place of unknown names., type: string}
        type: {description: "The ID of the message, as in an export.", type: integer}
        number: {type: integer}
        status: {enum: [used, conflict, dropped, unknown]}
        keys: {type: integer}
        key_type: {description: Only for a map., type: string}
        value_type: {type: string}
        merge: {description: "One of last, max, min and sum.", type: string}
        by: {type: string}
        expires: {type: string}
        max_bytes: {type: integer}
        members: {description: The members that describe it., type: array, items: {type: string}}
    FieldEntry:
      type: object
      properties:
        key: {description: "Absent if the field is not a map, or the key has another type.", type: string}
        value: {description: The value in the protobuf JSON mapping. A counter is a number.}
        error: {description: Why the value cannot be shown., type: string}
    MapCatalog:
      type: object
      required: [maps]
      properties:
        maps:
          type: array
          items:
            type: object
            required: [name, type, shards, copies, members]
            properties:
              name: {type: string}
              type: {description: The full name of the message of the values., type: string}
              shards: {type: integer}
              copies: {type: integer}
              members: {type: array, items: {type: string}}
              problem: {description: Why these members cannot use the map., type: string}
        silent: {description: The members that have not answered., type: array, items: {type: string}}
    MapTarget:
      type: object
      required: [map]
      properties:
        map: {description: "The name of the map, which may be empty.", type: string}
        member: {description: Use only this member and its schema., type: string}
    MapSchema:
      type: object
      required: [type]
      properties:
        type: {description: The full name of the message of the values., type: string}
        schema: {description: A FileDescriptorSet without the well-known types., type: string, contentEncoding: base64}
    MapKeyRequest:
      allOf: [{$ref: "#/components/schemas/MapTarget"}]
      properties:
        key: {type: string}
        key_base64: {description: "In place of key, if that is not UTF-8.", type: string, contentEncoding: base64}
    MapEntry:
      type: object
      properties:
        key: {type: string}
        key_base64: {description: "In place of key, if that is not UTF-8.", type: string, contentEncoding: base64}
        value: {description: The value in the protobuf JSON mapping.}
        encoded:
          description: The value in protobuf, if value is missing or lacks a part of it. In a write with both, they must agree.
          type: string
          contentEncoding: base64
        error: {description: Why there is no value., type: string}
        expires: {description: The time of expiry in RFC 3339. Absent for never., type: string}
        ttl: {$ref: "#/components/schemas/Duration", description: "In a write, in place of expires."}
        version: {description: "In a read, for if_version of a later write. A write ignores it.", type: string}
    StateBackupLine:
      oneOf:
        - {type: object, required: [hearsay_backup], properties: {hearsay_backup: {type: integer}}}
        - $ref: "#/components/schemas/RawEntry"
        - {type: object, required: [total_entries], properties: {total_entries: {type: integer}}}
    BackupHeader:
      type: object
      required: [format, version, id, time, maps, has_state]
      properties:
        format: {const: hearsay-backup}
        version: {type: integer}
        id: {type: string}
        time: {description: "When the backup began, in RFC 3339.", type: string}
        maps:
          type: array
          items:
            type: object
            required: [map, type]
            properties:
              map: {type: string}
              type: {description: The full name of the message of its values., type: string}
              schema: {description: A FileDescriptorSet. Absent for a well-known type., type: string, contentEncoding: base64}
        has_state: {description: Whether the cluster state follows the keys., type: boolean}
        omits: {description: What the backup leaves out., type: string}
    BackupRecord:
      type: object
      required: [map]
      properties:
        map: {type: string}
        key: {type: string}
        key_base64: {description: "In place of key, if that is not UTF-8.", type: string, contentEncoding: base64}
        encoded: {description: The value in protobuf. Absent if that is empty., type: string, contentEncoding: base64}
        expires: {description: The time of expiry in RFC 3339. Absent for never., type: string}
        amends: {description: This line replaces an earlier one of the key., const: true}
        removed: {description: The key does not exist., const: true}
    MapPageRequest:
      allOf: [{$ref: "#/components/schemas/MapTarget"}]
      properties:
        prefix: {description: Only the keys that begin with this text., type: string}
        after: {description: Only the keys after this one., type: string}
        limit: {description: The greatest number of entries. A page has at most 1000., type: integer}
        cursor: {description: The cursor of the previous page., type: string}
        encoded: {description: Return encoded in place of value., type: boolean}
    MapPage:
      type: object
      required: [entries, percent]
      properties:
        entries: {type: array, items: {$ref: "#/components/schemas/MapEntry"}}
        cursor: {description: Absent on the last page., type: string}
        percent: {description: "100 on the last page, and before that usually 0.", type: integer}
    MapPutRequest:
      allOf: [{$ref: "#/components/schemas/MapTarget"}]
      required: [entries]
      properties:
        entries: {description: "Of two with the same key, the later wins.", type: array, items: {$ref: "#/components/schemas/MapEntry"}}
        if_version: {description: 'Write the only entry only if its key has this version, or with "0" if it does not exist.', type: string}
    MapPutResult:
      type: object
      required: [written, expired]
      properties:
        written: {type: integer}
        expired: {description: The entries that were skipped because their time has passed., type: integer}
        version: {description: The new version after a write with if_version., type: string}
    FieldResult:
      type: object
      required: [outcome]
      properties:
        outcome: {description: A value is ignored if the current one wins by the merge rule., enum: [written, ignored, expired]}
        cleared: {description: "The number of cleared keys, unless it is 0.", type: integer}
    Entry:
      description: A value or a counter. A value is in value if it is UTF-8, and otherwise in base64.
      type: object
      required: [key]
      properties:
        key: {type: string}
        expires_at: {$ref: "#/components/schemas/Time"}
      oneOf:
        - {required: [value], properties: {value: {type: string}}}
        - {required: [base64], properties: {base64: {$ref: "#/components/schemas/Bytes"}}}
        - {required: [counter], properties: {counter: {type: integer, format: int64}}}

    ImportResult:
      description: Numbers of keys.
      type: object
      required: [added, changed, unchanged, removed, expired, written]
      properties:
        added: {type: integer}
        changed: {type: integer}
        unchanged: {type: integer}
        removed: {type: integer}
        expired: {type: integer}
        written: {description: It ends as the sum of the first four., type: integer}
        warnings: {type: array, items: {type: string}}

    RawEntry:
      description: An entry of a schema that the agent does not know, as it is encoded.
      type: object
      required: [type, field, key_base64, base64, writer, written_ms]
      properties:
        type: {description: A hash of the full name of the message., type: integer, format: int64}
        field: {type: integer}
        key_base64: {$ref: "#/components/schemas/Bytes"}
        base64: {$ref: "#/components/schemas/Bytes"}
        writer: {description: A 64-bit number that identifies the writing process., type: string}
        written_ms: {description: Milliseconds since 1970., type: integer, format: int64}
        expires_ms: {type: integer, format: int64}
        checksum: {description: An import refuses the entry if the other fields no longer match it., type: integer, format: int64}
        is_part: {description: The entry is a subtotal of a counter., type: boolean}
        shape_base64: {$ref: "#/components/schemas/Bytes", description: The types and the merge rule in the writer's schema.}

    Write:
      description: A key is UTF-8 text of 1 to 256 bytes.
      type: object
      oneOf:
        - description: Sets a value, from exactly one of value and base64.
          required: [set]
          properties:
            set: {type: string}
            value: {type: string}
            base64: {$ref: "#/components/schemas/Bytes"}
            for: {$ref: "#/components/schemas/Duration", description: The value expires after this time.}
        - description: Adds to a counter. A new one begins at 0.
          required: [add, amount]
          properties: {add: {type: string}, amount: {type: integer, format: int64}}
        - description: Removes a value or a counter.
          required: [remove]
          properties: {remove: {type: string}}

    Receivers:
      description: The receivers are the live members that match all fields, which mean the same as the parameters of /v1/members.
      type: object
      properties:
        members: {$ref: "#/components/schemas/Texts", description: Node IDs. An empty list is rejected.}
        role: {$ref: "#/components/schemas/Texts"}
        label: {$ref: "#/components/schemas/Texts"}
        service: {$ref: "#/components/schemas/Texts"}
        zone: {$ref: "#/components/schemas/Texts"}
        status: {type: array, items: {$ref: "#/components/schemas/MemberStatus"}}
        health: {type: array, items: {$ref: "#/components/schemas/Health"}}
        available: {type: boolean}
        timeout: {$ref: "#/components/schemas/Duration", description: "After this time, the members that have not answered get the failure no_answer. By default, a call waits while its handlers run."}

    Answer:
      description: The response of a member, in the form of the request, or a failure.
      type: object
      required: [member]
      properties:
        member: {type: string}
        json: {description: Any JSON value.}
        text: {type: string}
        response: {$ref: "#/components/schemas/Bytes", description: Also for a response to text that is not UTF-8. Omitted if it is empty.}
        failure: {type: string, enum: [handler, no_handler, gone, no_answer, invalid_response]}
        error: {description: Describes the failure., type: string}
        not_called: {description: "The handler has certainly not run, so a retry is safe.", type: boolean}

    Findings:
      type: [array, "null"]
      items:
        type: object
        required: [kind, nodes, problem, remedy]
        properties:
          kind: {description: "A stable name, such as view_not_current.", type: string}
          nodes: {$ref: "#/components/schemas/TextsOrNull"}
          problem: {type: string}
          remedy: {type: string}
          subject: {$ref: "#/components/schemas/Subject"}
          case: {description: Tells apart some findings of one kind., type: string}
          cause:
            description: The finding from which this one follows, if any.
            type: object
            required: [kind, subject]
            properties:
              kind: {type: string}
              subject: {$ref: "#/components/schemas/Subject"}

    Subject:
      description: What a finding is about.
      type: object
      required: [type]
      properties:
        type: {description: "member, service, map, job, lock, quorum, cluster, or a word of a library.", type: string}
        names: {$ref: "#/components/schemas/Texts", description: "The names of the services, maps, jobs or locks."}
        members: {$ref: "#/components/schemas/Texts", description: "The members at fault, as far as they are known."}

    Keys:
      description: Keys and certificates, without their secrets.
      type: [array, "null"]
      items:
        type: object
        required: [network, fingerprint, use]
        properties:
          network: {type: string}
          node_id: {description: The owner of a certificate., type: string}
          fingerprint: {type: string}
          use: {type: string, enum: [encrypts, decrypts, identifies, certifies]}
          expires_at: {$ref: "#/components/schemas/Time"}
          authority: {description: "The CA that expires at expires_at, if it expires before the certificate.", type: string}

    NodeStatus:
      type: object
      required: [node, view, agreement, findings, keys, stats]
      properties:
        node:
          type: object
          required: [id, cluster, generation, addresses, observer, joined, isolated]
          properties:
            id: {type: string}
            cluster: {type: string}
            generation: {$ref: "#/components/schemas/Generation"}
            addresses: {description: "The bound addresses, by network.", type: object, additionalProperties: {$ref: "#/components/schemas/Address"}}
            observer: {type: boolean}
            joined: {type: boolean}
            isolated: {type: boolean}
            not_ready: {description: Why the node is not ready. It is absent if the node is ready., type: string}
            seed_error: {description: Why the node cannot contact some of its seeds., type: string}
            unreachable: {$ref: "#/components/schemas/Unreachable"}
            ended: {description: Why the node has stopped., type: string}
        view:
          allOf: [{$ref: "#/components/schemas/ViewHeader"}]
          required: [members]
          properties:
            members: {type: [array, "null"], items: {$ref: "#/components/schemas/Member"}}
            gone: {type: array, items: {$ref: "#/components/schemas/Member"}}
        agreement:
          description: It is null if the node has not answered in time, or has stopped.
          type: [object, "null"]
          required: [members, ratio]
          properties:
            members: {description: The number of members that this node has heard from recently., type: integer}
            ratio: {description: The fraction of them that have the same members and state., type: number}
        findings: {$ref: "#/components/schemas/Findings"}
        keys: {$ref: "#/components/schemas/Keys"}
        stats: {description: "The counters of the node, in nested objects. Monitoring uses /v1/metrics instead.", type: object, additionalProperties: true}
