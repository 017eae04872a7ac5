openapi: 3.0.3
info:
  title: Suffrage
  version: "1"
  description: >-
    The reads and actions of the web UI, with its access rules. docs/4-operate/api.md explains them.
    Later versions may add keys to an answer.
servers: [{url: "http://127.0.0.1:7403"}]
paths:
  /v1/plan:
    post:
      operationId: plan
      summary: Show what an action would do. It changes nothing.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Call"}}}
      responses:
        "200":
          description: The action is possible now.
          content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}
        "400": {$ref: "#/components/responses/Error"}
        "403": {$ref: "#/components/responses/Denied"}
        "404": {$ref: "#/components/responses/Denied"}
        "405": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "413": {$ref: "#/components/responses/Error"}
        "415": {$ref: "#/components/responses/Error"}
        "421": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Error"}
  /v1/apply:
    post:
      operationId: apply
      summary: Apply a plan. A repeated call never acts twice.
      requestBody:
        required: true
        content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/Call"}, {required: [digest]}]}}}
      responses:
        "200":
          description: The change is stored. The controller carries out a swap afterwards.
          content: {application/json: {schema: {$ref: "#/components/schemas/Result"}}}
        "400": {$ref: "#/components/responses/Error"}
        "403": {$ref: "#/components/responses/Denied"}
        "404": {$ref: "#/components/responses/Denied"}
        "405": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "413": {$ref: "#/components/responses/Error"}
        "415": {$ref: "#/components/responses/Error"}
        "421": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Error"}
        "504": {$ref: "#/components/responses/Error"}
  /v1/fleet:
    get:
      operationId: getFleet
      summary: Read the fleet's health, the quorum, the hosts, the decision and the operations.
      parameters: [{$ref: "#/components/parameters/IfNoneMatch"}]
      responses:
        "200":
          description: The fleet in its newest round.
          headers: {ETag: {schema: {type: string}}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Fleet"}}}
        "304": {description: The ETag is still current.}
        "403": {$ref: "#/components/responses/Denied"}
        "421": {$ref: "#/components/responses/Denied"}
        "503": {description: The fleet cannot be read., content: {text/plain: {}}}
  /v1/hosts/{host}:
    get:
      operationId: getHost
      summary: Read one host with its measurements.
      parameters:
        - {name: host, in: path, required: true, schema: {type: string}}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The host in the newest round.
          headers: {ETag: {schema: {type: string}}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Host"}}}
        "304": {description: The ETag is still current.}
        "403": {$ref: "#/components/responses/Denied"}
        "404": {description: The fleet has no such host., content: {text/plain: {}}}
        "421": {$ref: "#/components/responses/Denied"}
        "503": {description: The fleet cannot be read., content: {text/plain: {}}}
components:
  parameters:
    IfNoneMatch: {name: If-None-Match, in: header, schema: {type: string}}
  responses:
    Denied:
      description: >-
        403: the caller is not listed, or is another website. 404: the API is off. 405: this address takes no changes.
        421: the URL has a name that is not this host's.
      content: {text/plain: {}}
    Error:
      description: This call has changed nothing, unless the code is outcome-unknown.
      content:
        application/json:
          schema:
            type: object
            required: [code, error]
            properties:
              code: {type: string, enum: [invalid, refused, plan-changed, unavailable, outcome-unknown]}
              error: {type: string, description: A text for people.}
  schemas:
    Call:
      type: object
      description: At most 4096 bytes. A plan ignores digest, by and reason.
      required: [action]
      additionalProperties: false
      properties:
        action: {type: string, enum: [pin, unpin, eligible, ineligible, pause, resume, swap, undo]}
        host: {type: string, description: "Not for pause, resume and undo. In a swap it loses its vote."}
        in: {type: string, description: Only for a swap. This host gets the vote.}
        digest: {type: string, description: From the plan.}
        by: {type: string, maxLength: 100, description: Your name. Required unless Tailscale proves one.}
        reason: {type: string, maxLength: 500}
    Plan:
      type: object
      required: [effects, digest]
      properties:
        effects: {type: array, items: {type: string}, description: Sentences for people.}
        digest: {type: string, description: Opaque. It works once.}
    Result:
      type: object
      required: [result, repeated]
      properties:
        result: {type: string, description: A text for people.}
        repeated: {type: boolean, description: An earlier call has made this change.}
    Fleet:
      type: object
      description: docs/reference/schemas/definitions.json explains each key, also those of the nested objects.
      required: [version, at, age_seconds, host, leads, cluster_id, mode, health, quorum, hosts, links, decision, backups, operations, events]
      properties:
        version: {type: integer}
        at: {type: string, format: date-time}
        age_seconds: {type: number}
        host: {type: string}
        leads: {type: boolean}
        controller: {type: string}
        controller_since: {type: string, format: date-time}
        controller_note: {type: string}
        cluster_id: {type: string}
        mode: {type: string}
        paused: {type: object}
        health:
          type: object
          description: The verdict on the fleet, as in the first line of suffrage status.
          required: [state, own]
          properties:
            state:
              type: string
              enum: [healthy, degraded, no-controller, data-differ, at-risk, writes-fail, quorum-lost, unknown, split, old-cluster-runs, replaced]
            own: {type: string, description: The verdict without the cluster on the other side of a restore.}
            no_controller: {type: boolean}
        quorum: {type: object}
        other_cluster: {type: object}
        hosts: {type: array, items: {type: object, required: [name, address, role, mark, verdict, state]}}
        links: {type: array, items: {type: object}}
        decision: {type: object}
        request: {type: object}
        downtime: {type: object}
        rollout: {type: object}
        address: {type: object}
        backups: {type: array, items: {type: object}}
        authority: {type: object}
        operations: {type: array, items: {type: object, required: [id, by]}}
        events: {type: array, items: {type: object}}
    Host:
      type: object
      description: docs/reference/schemas/definitions.json explains each key, also those of the nested objects.
      required: [version, at, age_seconds, host, role, mark, verdict, state, windows]
      properties:
        version: {type: integer}
        at: {type: string, format: date-time}
        age_seconds: {type: number}
        host: {type: object}
        role: {type: string}
        mark: {type: string}
        verdict: {type: object}
        state: {type: string}
        incidents: {type: object}
        windows: {type: array, items: {type: object}}
