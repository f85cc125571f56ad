openapi: 3.1.0
info:
  title: VIOLIN
  version: 0.3.0
  description: |-
    Requests to the daemon of a host, which listens on the socket `api.sock` in the folder of the host:

        curl --unix-socket /var/lib/violin/api.sock http://localhost/list --json '{}'

    Every method is a POST request with a JSON body. Bytes are in base64. The types of the answers are in
    `src/api/results.ts`. A stream has one JSON document on each line: rows, then `ok` or `error`. The path `/session`
    upgrades a connection to a console or a capture, with the frames of `src/core/base/session.ts`.
  license:
    name: MIT
    identifier: MIT
servers:
  - url: http://localhost
    description: The socket api.sock
security: []
paths:
  /about:
    post:
      operationId: about
      summary: Returns who this daemon is, and where it listens
      description: Returns who this daemon is, and where it listens.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`About`"
        4XX:
          $ref: "#/components/responses/Failed"
  /hosts:
    post:
      operationId: hosts
      summary: Lists the members of the mesh with their states as this host sees them
      description: Lists the members of the mesh with their states as this host sees them.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`HostRow[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /checkNetwork:
    post:
      operationId: checkNetwork
      summary: Asks members how they see this host
      description: "Asks members how they see this host: its NAT, and what others can reach."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Finding[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /ping:
    post:
      operationId: ping
      summary: Pings a member, after connecting to it if necessary
      description: Pings a member, after connecting to it if necessary.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                host:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - host
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`HostPing`"
        4XX:
          $ref: "#/components/responses/Failed"
  /invite:
    post:
      operationId: invite
      summary: Creates an invite, with which hosts join the mesh
      description: Creates an invite, with which hosts join the mesh.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                expiresMs:
                  type: number
                uses:
                  type: number
                role:
                  type: string
                  enum:
                    - member
                    - admin
                for:
                  type: string
                  minLength: 1
                  maxLength: 256
                withoutNetworkKey:
                  type: boolean
              required:
                - expiresMs
                - uses
                - role
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ token: string; expiresAt: string }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /cancelInvite:
    post:
      operationId: cancelInvite
      summary: Cancels an invite that this mesh created
      description: Cancels an invite that this mesh created.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                token:
                  type: string
                  maxLength: 65536
              required:
                - token
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Record<string, never>`"
        4XX:
          $ref: "#/components/responses/Failed"
  /invites:
    post:
      operationId: invites
      summary: Lists the open invites that this host created
      description: Lists the open invites that this host created. With `cancel`, first cancels the invite with that id.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                cancel:
                  type: string
                  minLength: 1
                  maxLength: 256
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`InviteRow[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /admins:
    post:
      operationId: admins
      summary: Lists the admins, the most senior first
      description: Lists the admins, the most senior first. With `add`, first makes that member an admin.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                add:
                  type: string
                  minLength: 1
                  maxLength: 256
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`AdminRow[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /revoke:
    post:
      operationId: revoke
      summary: Revokes a host in the whole mesh for good
      description: "Revokes a host in the whole mesh for good: a member by name or id, any other host by id."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                host:
                  type: string
                  minLength: 1
                  maxLength: 256
                andBelow:
                  type: boolean
                undo:
                  type: boolean
                dryRun:
                  type: boolean
              required:
                - host
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Revoked`"
        4XX:
          $ref: "#/components/responses/Failed"
  /refuse:
    post:
      operationId: refuse
      summary: Blocks or unblocks an owner's VIOLINs on this host; `everywhere` revokes the owner key in the whole
        mesh
      description: Blocks or unblocks an owner's VIOLINs on this host; `everywhere` revokes the owner key in the
        whole mesh.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                owner:
                  type: string
                  minLength: 1
                  maxLength: 256
                undo:
                  type: boolean
                everywhere:
                  type: boolean
              required:
                - owner
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ owner: string; text: string }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /previewSetting:
    post:
      operationId: previewSetting
      summary: Returns the machines, as `NAME/ENTITY`, that this host would stop if a setting had this value; null
      description: "Returns the machines, as `NAME/ENTITY`, that this host would stop if a setting had this value;
        null: its default."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                value:
                  anyOf:
                    - type: string
                      maxLength: 65536
                    - type: "null"
              required:
                - name
                - value
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ stops: string[] }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /reloadSettings:
    post:
      operationId: reloadSettings
      summary: Applies `settings.json` now, instead of at the next regular check
      description: Applies `settings.json` now, instead of at the next regular check.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Record<string, never>`"
        4XX:
          $ref: "#/components/responses/Failed"
  /storedState:
    post:
      operationId: storedState
      summary: Returns the part of the store that belongs into a recovery file
      description: Returns the part of the store that belongs into a recovery file. It contains no keys.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`StoredState`"
        4XX:
          $ref: "#/components/responses/Failed"
  /succeed:
    post:
      operationId: succeed
      summary: Makes this host the successor of the host in a recovery file
      description: Makes this host the successor of the host in a recovery file. `file` names it in errors.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                file:
                  type: string
                  maxLength: 4096
                content:
                  type: object
                  properties:
                    writtenAt:
                      type: string
                      format: date-time
                      pattern: ^(?:(?:\d\d[2468][048]|\d\d[13579][26]|\d\d0[48]|[02468][048]00|[13579][26]00)-02-29|\d{4}-(?:(?:0[13578]|1[02])-(?:0[1-9]|[12]\d|3[01])|(?:0[469]|11)-(?:0[1-9]|[12]\d|30)|(?:02)-(?:0[1-9]|1\d|2[0-8])))T(?:(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d+)?(?:Z))$
                    identity:
                      type: object
                      propertyNames:
                        type: string
                        pattern: ^[a-z][\w.-]{0,99}$
                      additionalProperties:
                        type: string
                        format: base64
                        contentEncoding: base64
                        pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                    settings:
                      type: object
                      propertyNames:
                        type: string
                      additionalProperties: {}
                    fileSets:
                      type: array
                      items:
                        type: object
                        propertyNames:
                          type: string
                          pattern: ^(?:index|[0-9a-f]{64})$
                        additionalProperties:
                          type: string
                          format: base64
                          contentEncoding: base64
                          pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                    entries:
                      type: array
                      items:
                        type: object
                        properties:
                          section:
                            type: string
                            minLength: 1
                            maxLength: 256
                          key:
                            type: string
                            pattern: ^[ -~]{1,512}$
                          value:
                            type: string
                            format: base64
                            contentEncoding: base64
                            pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                        required:
                          - section
                          - key
                          - value
                    violins:
                      type: array
                      items:
                        type: object
                        properties:
                          id:
                            type: string
                            pattern: ^[0-9a-f]{64}$
                          records:
                            type: array
                            items:
                              type: string
                              format: base64
                              contentEncoding: base64
                              pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                        required:
                          - id
                          - records
                  required:
                    - writtenAt
                    - identity
                    - settings
                    - entries
                    - violins
              required:
                - file
                - content
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Succession`"
        4XX:
          $ref: "#/components/responses/Failed"
  /restoredViolins:
    post:
      operationId: restoredViolins
      summary: Asks members to confirm the VIOLINs of a recovery file, and returns which of them still wait
      description: Asks members to confirm the VIOLINs of a recovery file, and returns which of them still wait.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`RestoredViolins`"
        4XX:
          $ref: "#/components/responses/Failed"
  /missingFiles:
    post:
      operationId: missingFiles
      summary: Returns the contents, by SHA-256, that this host lacks
      description: Returns the contents, by SHA-256, that this host lacks. `plan` and `apply` of a client upload
        files themselves.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                hashes:
                  maxItems: 1000
                  type: array
                  items:
                    type: string
                    pattern: ^[0-9a-f]{64}$
              required:
                - hashes
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`string[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /putFiles:
    post:
      operationId: putFiles
      summary: Uploads contents of the files of a topology, each in order
      description: Uploads contents of the files of a topology, each in order.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                parts:
                  maxItems: 1000
                  type: array
                  items:
                    type: object
                    properties:
                      hash:
                        type: string
                        pattern: ^[0-9a-f]{64}$
                      bytes:
                        type: integer
                        minimum: 0
                        maximum: 1073741824
                      at:
                        type: integer
                        minimum: 0
                        maximum: 1073741824
                      data:
                        type: string
                        format: base64
                        contentEncoding: base64
                        pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                    required:
                      - hash
                      - bytes
                      - at
                      - data
                    additionalProperties: false
              required:
                - parts
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Record<string, never>`"
        4XX:
          $ref: "#/components/responses/Failed"
  /plan:
    post:
      operationId: plan
      summary: Returns what `apply` would change
      description: Returns what `apply` would change.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                topology:
                  $ref: "#/components/schemas/Topology"
                update:
                  type: boolean
              required:
                - topology
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Plan`"
        4XX:
          $ref: "#/components/responses/Failed"
  /apply:
    post:
      operationId: apply
      summary: Creates or changes a VIOLIN to match a topology
      description: Creates or changes a VIOLIN to match a topology. With `update`, unchanged machines of earlier
        releases restart if this release gives them other values or images.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                topology:
                  $ref: "#/components/schemas/Topology"
                update:
                  type: boolean
                wait:
                  type: boolean
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - topology
                - wait
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /topology:
    post:
      operationId: topology
      summary: Returns the topology of a VIOLIN of this host's owner
      description: Returns the topology of a VIOLIN of this host's owner. Applied unchanged, it changes nothing.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Topology`"
        4XX:
          $ref: "#/components/responses/Failed"
  /list:
    post:
      operationId: list
      summary: Lists the VIOLINs that this host knows
      description: Lists the VIOLINs that this host knows.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`ListRow[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /show:
    post:
      operationId: show
      summary: Shows a VIOLIN
      description: Shows a VIOLIN. With `here`, throws if this host knows no entities of the VIOLIN; the remedy
        names its hosts.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                here:
                  type: boolean
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Show`"
        4XX:
          $ref: "#/components/responses/Failed"
  /watch:
    post:
      operationId: watch
      summary: Returns the state of a VIOLIN that this host knows, then its changes, until it is deleted
      description: Returns the state of a VIOLIN that this host knows, then its changes, until it is deleted.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`WatchRow`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /stats:
    post:
      operationId: stats
      summary: Returns the counters of the vNICs, vLANs and trunks of a VIOLIN
      description: Returns the counters of the vNICs, vLANs and trunks of a VIOLIN.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Stats`"
        4XX:
          $ref: "#/components/responses/Failed"
  /config:
    post:
      operationId: config
      summary: Returns the configuration of the services of each entity
      description: Returns the configuration of the services of each entity.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`EntityConfig[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /wait:
    post:
      operationId: wait
      summary: Waits until all entities of a VIOLIN run, or until it is deleted
      description: Waits until all entities of a VIOLIN run, or until it is deleted.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                for:
                  type: string
                  enum:
                    - running
                    - gone
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - name
                - for
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ state: ViolinState }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /delete:
    post:
      operationId: delete
      summary: Deletes a VIOLIN from all hosts
      description: Deletes a VIOLIN from all hosts.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - name
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /migrate:
    post:
      operationId: migrate
      summary: Moves a vLAN's vSwitch
      description: Moves a vLAN's vSwitch.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                lan:
                  type: string
                  minLength: 1
                  maxLength: 256
                to:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - violin
                - lan
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ active: string; term: number }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /move:
    post:
      operationId: move
      summary: Moves an entity
      description: "Moves an entity: it starts with its files on the new host, and stops on the old one."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                entity:
                  type: string
                  minLength: 1
                  maxLength: 256
                to:
                  type: string
                  minLength: 1
                  maxLength: 256
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
                - entity
                - to
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /addNic:
    post:
      operationId: addNic
      summary: Adds a vNIC to a running entity
      description: Adds a vNIC to a running entity. Changes the record like `apply`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                entity:
                  type: string
                  minLength: 1
                  maxLength: 256
                lan:
                  type: string
                  minLength: 1
                  maxLength: 256
                ip:
                  type: string
                  minLength: 1
                  maxLength: 256
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
                - entity
                - lan
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /removeNic:
    post:
      operationId: removeNic
      summary: Removes a vNIC from a running entity
      description: Removes a vNIC from a running entity.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                entity:
                  type: string
                  minLength: 1
                  maxLength: 256
                nic:
                  type: string
                  minLength: 1
                  maxLength: 256
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
                - entity
                - nic
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /images:
    post:
      operationId: images
      summary: Lists the images on this host
      description: Lists the images on this host.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`ImageRow[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /pullImage:
    post:
      operationId: pullImage
      summary: Downloads an image from other members, by name or hash
      description: Downloads an image from other members, by name or hash.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                image:
                  type: string
                  minLength: 1
                  maxLength: 256
                from:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - image
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /removeImage:
    post:
      operationId: removeImage
      summary: Removes an unused image, by name, hash or prefix of the hash
      description: Removes an unused image, by name, hash or prefix of the hash.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                image:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - image
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`RemovedImage`"
        4XX:
          $ref: "#/components/responses/Failed"
  /jetway:
    post:
      operationId: jetway
      summary: Opens or closes a jetway
      description: Opens or closes a jetway.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                jetway:
                  type: string
                  minLength: 1
                  maxLength: 256
                open:
                  type: boolean
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
                - jetway
                - open
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /letJetways:
    post:
      operationId: setJetwayPermission
      summary: Allows an owner to open jetways on this host, or forbids it
      description: Allows an owner to open jetways on this host, or forbids it.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                owner:
                  type: string
                  minLength: 1
                  maxLength: 256
                undo:
                  type: boolean
                bridges:
                  maxItems: 64
                  type: array
                  items:
                    type: string
                    maxLength: 15
                reach:
                  maxItems: 256
                  type: array
                  items:
                    type: string
                    maxLength: 18
              required:
                - owner
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ owner: string; text: string }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /attach:
    post:
      operationId: attach
      summary: Attaches this host to a vLAN until the caller closes the stream or calls `detach`
      description: Attaches this host to a vLAN until the caller closes the stream or calls `detach`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                lan:
                  type: string
                  minLength: 1
                  maxLength: 256
                ip:
                  type: string
                  minLength: 1
                  maxLength: 256
                vhost:
                  type: string
                  minLength: 1
                  maxLength: 256
                driver:
                  type: string
                  enum:
                    - uml
                    - netns
              required:
                - violin
                - lan
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`AttachRow`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /networks:
    post:
      operationId: networks
      summary: Lists the networks of this host, and the networks of connected members that this host could join
      description: Lists the networks of this host, and the networks of connected members that this host could join.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {}
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`NetworkRow[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /network:
    post:
      operationId: network
      summary: Shows a network with its members, and pings them
      description: Shows a network with its members, and pings them.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`NetworkShow`"
        4XX:
          $ref: "#/components/responses/Failed"
  /createNetwork:
    post:
      operationId: createNetwork
      summary: Creates a network, and attaches this host to it permanently
      description: Creates a network, and attaches this host to it permanently.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                subnet:
                  type: string
                  minLength: 1
                  maxLength: 256
                approve:
                  type: boolean
                routes:
                  maxItems: 64
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 256
                acceptRoutes:
                  type: boolean
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /joinNetwork:
    post:
      operationId: joinNetwork
      summary: Attaches this host to a network permanently, or changes its options there
      description: "Attaches this host to a network permanently, or changes its options there. Default: the only network."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                routes:
                  maxItems: 64
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 256
                acceptRoutes:
                  type: boolean
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /leaveNetwork:
    post:
      operationId: leaveNetwork
      summary: Detaches this host from a network
      description: Detaches this host from a network. Deletes the network if it belongs to this host's owner and has
        no other member.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /rename:
    post:
      operationId: rename
      summary: Renames this host, also in its private networks
      description: Renames this host, also in its private networks.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /offer:
    post:
      operationId: offer
      summary: Offers a vLAN to the owner of another host, or withdraws the offer and detaches its entities
      description: Offers a vLAN to the owner of another host, or withdraws the offer and detaches its entities.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                lan:
                  type: string
                  minLength: 1
                  maxLength: 256
                to:
                  type: string
                  minLength: 1
                  maxLength: 256
                withdraw:
                  type: boolean
              required:
                - violin
                - lan
                - to
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /share:
    post:
      operationId: share
      summary: Gives a host a role in a VIOLIN; null withdraws its role
      description: Gives a host a role in a VIOLIN; null withdraws its role.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                host:
                  type: string
                  minLength: 1
                  maxLength: 256
                role:
                  anyOf:
                    - type: string
                      enum:
                        - viewer
                        - operator
                        - owner
                    - type: "null"
              required:
                - name
                - host
                - role
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /roles:
    post:
      operationId: roles
      summary: Returns the hosts with a role in a VIOLIN
      description: Returns the hosts with a role in a VIOLIN.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - name
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`RoleRow[]`"
        4XX:
          $ref: "#/components/responses/Failed"
  /detach:
    post:
      operationId: detach
      summary: Detaches this host from one vLAN, or from all
      description: Detaches this host from one vLAN, or from all.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                lan:
                  type: string
                  minLength: 1
                  maxLength: 256
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ from: string[] }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /power:
    post:
      operationId: power
      summary: Stops or starts an entity, or several at once, and waits for them
      description: Stops or starts an entity, or several at once, and waits for them. A stopped entity keeps its
        host and addresses.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                entity:
                  anyOf:
                    - type: string
                      minLength: 1
                      maxLength: 256
                    - minItems: 1
                      maxItems: 5000
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 256
                on:
                  type: boolean
                reset:
                  type: boolean
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
                - entity
                - on
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ version: number }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /link:
    post:
      operationId: link
      summary: Changes the link of a vNIC and waits until the change applies
      description: "Changes the link of a vNIC and waits until the change applies: `reset` first removes all
        settings, `set` changes some, `down` cuts or restores the link, `carrier: false` cuts it and removes
        the machine's carrier."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                entity:
                  type: string
                  minLength: 1
                  maxLength: 256
                nic:
                  type: string
                  minLength: 1
                  maxLength: 256
                reset:
                  type: boolean
                set:
                  type: object
                  properties:
                    delayUs:
                      type: integer
                      minimum: 0
                      maximum: 10000000
                    jitterUs:
                      type: integer
                      minimum: 0
                      maximum: 10000000
                    lossPpm:
                      type: integer
                      minimum: 0
                      maximum: 1000000
                    corruptPpm:
                      type: integer
                      minimum: 0
                      maximum: 1000000
                    duplicatePpm:
                      type: integer
                      minimum: 0
                      maximum: 1000000
                    reorderPpm:
                      type: integer
                      minimum: 0
                      maximum: 1000000
                    rateBps:
                      type: integer
                      minimum: 0
                      maximum: 100000000000
                    queueFrames:
                      type: integer
                      minimum: 0
                      maximum: 4096
                    queueBytes:
                      type: integer
                      minimum: 0
                      maximum: 64000000
                    queueUs:
                      type: integer
                      minimum: 0
                      maximum: 10000000
                    targetUs:
                      type: integer
                      minimum: 0
                      maximum: 10000000
                    intervalUs:
                      type: integer
                      minimum: 0
                      maximum: 10000000
                    distribution:
                      type: string
                      enum:
                        - uniform
                        - normal
                        - pareto
                    bursts:
                      anyOf:
                        - type: object
                          properties:
                            startPpm:
                              type: integer
                              minimum: 1
                              maximum: 1000000
                            endPpm:
                              type: integer
                              minimum: 1
                              maximum: 1000000
                            lossPpm:
                              type: integer
                              minimum: 1
                              maximum: 1000000
                          required:
                            - startPpm
                            - endPpm
                            - lossPpm
                          additionalProperties: false
                        - type: "null"
                    trace:
                      anyOf:
                        - type: object
                          properties:
                            name:
                              type: string
                              pattern: ^[\w+-][\w.+-]{0,63}$
                            data:
                              type: string
                              maxLength: 786432
                          required:
                            - name
                            - data
                          additionalProperties: false
                        - type: "null"
                    discipline:
                      type: string
                      enum:
                        - droptail
                        - codel
                        - fq_codel
                        - pie
                        - red
                    ecn:
                      type: boolean
                    send:
                      type: object
                      properties:
                        delayUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        jitterUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        lossPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        corruptPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        duplicatePpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        reorderPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        rateBps:
                          type: integer
                          minimum: 0
                          maximum: 100000000000
                        queueFrames:
                          type: integer
                          minimum: 0
                          maximum: 4096
                        queueBytes:
                          type: integer
                          minimum: 0
                          maximum: 64000000
                        queueUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        targetUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        intervalUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        distribution:
                          type: string
                          enum:
                            - uniform
                            - normal
                            - pareto
                        bursts:
                          anyOf:
                            - type: object
                              properties:
                                startPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                                endPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                                lossPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                              required:
                                - startPpm
                                - endPpm
                                - lossPpm
                              additionalProperties: false
                            - type: "null"
                        trace:
                          anyOf:
                            - type: object
                              properties:
                                name:
                                  type: string
                                  pattern: ^[\w+-][\w.+-]{0,63}$
                                data:
                                  type: string
                                  maxLength: 786432
                              required:
                                - name
                                - data
                              additionalProperties: false
                            - type: "null"
                        discipline:
                          type: string
                          enum:
                            - droptail
                            - codel
                            - fq_codel
                            - pie
                            - red
                        ecn:
                          type: boolean
                      additionalProperties: false
                    receive:
                      type: object
                      properties:
                        delayUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        jitterUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        lossPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        corruptPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        duplicatePpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        reorderPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        rateBps:
                          type: integer
                          minimum: 0
                          maximum: 100000000000
                        queueFrames:
                          type: integer
                          minimum: 0
                          maximum: 4096
                        queueBytes:
                          type: integer
                          minimum: 0
                          maximum: 64000000
                        queueUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        targetUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        intervalUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        distribution:
                          type: string
                          enum:
                            - uniform
                            - normal
                            - pareto
                        bursts:
                          anyOf:
                            - type: object
                              properties:
                                startPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                                endPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                                lossPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                              required:
                                - startPpm
                                - endPpm
                                - lossPpm
                              additionalProperties: false
                            - type: "null"
                        trace:
                          anyOf:
                            - type: object
                              properties:
                                name:
                                  type: string
                                  pattern: ^[\w+-][\w.+-]{0,63}$
                                data:
                                  type: string
                                  maxLength: 786432
                              required:
                                - name
                                - data
                              additionalProperties: false
                            - type: "null"
                        discipline:
                          type: string
                          enum:
                            - droptail
                            - codel
                            - fq_codel
                            - pie
                            - red
                        ecn:
                          type: boolean
                      additionalProperties: false
                    seed:
                      type: integer
                      minimum: 0
                      maximum: 4294967295
                  additionalProperties: false
                down:
                  type: boolean
                carrier:
                  type: boolean
                  const: false
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
                - entity
                - nic
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`{ version: number; link: Readonly<Record<string, string>> }`"
        4XX:
          $ref: "#/components/responses/Failed"
  /drain:
    post:
      operationId: drain
      summary: Moves all entities to other hosts and accepts no new ones; `off` accepts entities again
      description: Moves all entities to other hosts and accepts no new ones; `off` accepts entities again.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                off:
                  type: boolean
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - off
                - timeoutMs
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /events:
    post:
      operationId: events
      summary: Returns the events of this host, or with `violin` those of a VIOLIN on all its hosts, sorted by time
      description: Returns the events of this host, or with `violin` those of a VIOLIN on all its hosts, sorted by
        time. Hosts that did not answer have an event of kind `not-reached`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                follow:
                  type: boolean
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - follow
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`EventRow`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /leave:
    post:
      operationId: leave
      summary: Moves all entities to other hosts, then leaves the mesh; `stop` stops entities that cannot move
      description: Moves all entities to other hosts, then leaves the mesh; `stop` stops entities that cannot move.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                stop:
                  type: boolean
              required:
                - stop
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`Progress`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /trace:
    post:
      operationId: trace
      summary: Sends one ping from a machine, and returns the hops of request and reply as the hosts observed them
      description: Sends one ping from a machine, and returns the hops of request and reply as the hosts observed
        them. Needs the role operator. The type of the answer is in `src/core/trace/result.ts`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                from:
                  type: string
                  minLength: 1
                  maxLength: 256
                to:
                  type: string
                  minLength: 1
                  maxLength: 256
                ipv6:
                  type: boolean
                tcp:
                  type: integer
                  minimum: 1
                  maximum: 65535
                bytes:
                  type: integer
                  minimum: 32
                  maximum: 65507
                timeoutMs:
                  type: integer
                  minimum: 1000
                  maximum: 60000
              required:
                - violin
                - from
                - to
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`Trace`"
        4XX:
          $ref: "#/components/responses/Failed"
  /check:
    post:
      operationId: check
      summary: Runs checks against a VIOLIN, and returns their results
      description: Runs checks against a VIOLIN, and returns their results. Needs the role operator. The daemon
        limits the concurrent attempts of all calls together, and ends those of a caller that disconnects.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                checks:
                  $ref: "#/components/schemas/Checks"
                maxDeadlineMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
              additionalProperties: false
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                required:
                  - ok
                properties:
                  ok:
                    description: "`CheckReport`"
        4XX:
          $ref: "#/components/responses/Failed"
  /whereabouts:
    post:
      operationId: captureHosts
      summary: Returns the hosts that run the entities to capture
      description: Returns the hosts that run the entities to capture. Returns them again whenever they may have
        changed, until the VIOLIN is deleted.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                what:
                  anyOf:
                    - type: object
                      properties:
                        lan:
                          type: string
                          minLength: 1
                          maxLength: 256
                      required:
                        - lan
                      additionalProperties: false
                    - type: object
                      properties:
                        entity:
                          type: string
                          minLength: 1
                          maxLength: 256
                        nic:
                          type: string
                          minLength: 1
                          maxLength: 256
                      required:
                        - entity
                        - nic
                      additionalProperties: false
              required:
                - violin
                - what
              additionalProperties: false
      responses:
        "200":
          description: One document on each line
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - type: object
                    required:
                      - row
                    properties:
                      row:
                        description: "`CaptureHostsRow`"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
components:
  schemas:
    Error:
      type: object
      required:
        - error
      properties:
        error:
          type: object
          required:
            - code
            - message
            - remedy
          properties:
            code:
              enum:
                - usage
                - not-running
                - already-running
                - not-initialised
                - already-initialised
                - needs-root
                - tool-missing
                - image-missing
                - kernel-feature-missing
                - port-taken
                - token-malformed
                - token-expired
                - token-used-up
                - token-revoked
                - token-other-mesh
                - nobody-reachable
                - not-a-member
                - revoked
                - topology-invalid
                - no-placement
                - unknown-host
                - ambiguous-name
                - name-taken
                - unknown-violin
                - unknown-entity
                - unknown-lan
                - not-owner
                - not-running-here
                - entities-running
                - boot-failed
                - timeout
                - store-damaged
                - disk-full
                - too-large
                - refused
                - internal
            message:
              type: string
              description: What failed, where, and why
            remedy:
              type: string
              description: What to do about it
    Topology:
      type: object
      properties:
        name:
          type: string
          minLength: 1
          maxLength: 256
        lans:
          maxItems: 10000
          type: array
          items:
            type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 256
              subnet:
                type: string
                minLength: 1
                maxLength: 256
              ipv6:
                type: string
                minLength: 1
                maxLength: 256
              mtu:
                type: integer
                minimum: 576
                maximum: 9500
              reliability:
                type: string
                enum:
                  - fec
              switching:
                type: string
                enum:
                  - central
                  - hub
              cable:
                type: boolean
                const: true
              services:
                type: object
                propertyNames:
                  type: string
                  enum:
                    - dhcp
                    - dns
                    - ra
                additionalProperties:
                  type: string
                  maxLength: 256
              vswitch:
                maxItems: 64
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              gateway:
                type: string
                minLength: 1
                maxLength: 256
            required:
              - name
              - vswitch
            additionalProperties: false
        entities:
          maxItems: 5000
          type: array
          items:
            type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 256
              kind:
                type: string
                enum:
                  - host
                  - router
                  - jetway
              driver:
                type: string
                enum:
                  - uml
                  - netns
                  - tap
              image:
                type: string
                minLength: 1
                maxLength: 256
              memoryMiB:
                type: integer
                minimum: 1
                maximum: 1048576
              limitsPrograms:
                type: boolean
              on:
                type: string
                minLength: 1
                maxLength: 256
              after:
                maxItems: 5000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              near:
                maxItems: 5000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              apart:
                maxItems: 5000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              restart:
                type: string
                enum:
                  - failover
                  - on-failure
                  - never
              keep:
                type: boolean
                const: true
              snapshotSeconds:
                type: integer
                minimum: 10
                maximum: 604800
              routing:
                type: string
                enum:
                  - none
                  - static
                  - ospf
                  - bgp
                  - rip
                  - isis
              multicast:
                type: string
                enum:
                  - pim
              nat:
                type: string
                minLength: 1
                maxLength: 256
              rules:
                maxItems: 64
                type: array
                items:
                  type: object
                  properties:
                    from:
                      type: string
                      minLength: 1
                      maxLength: 256
                    to:
                      type: string
                      minLength: 1
                      maxLength: 256
                    proto:
                      type: string
                      enum:
                        - tcp
                        - udp
                        - icmp
                    port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                    via:
                      type: string
                      minLength: 1
                      maxLength: 256
                  required:
                    - via
                  additionalProperties: false
              anycast:
                maxItems: 16
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              assigns:
                maxItems: 128
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              nics:
                maxItems: 64
                type: array
                items:
                  type: object
                  properties:
                    name:
                      type: string
                      minLength: 1
                      maxLength: 256
                    lan:
                      type: string
                      minLength: 1
                      maxLength: 256
                    ip:
                      type: string
                      minLength: 1
                      maxLength: 256
                    ipv6:
                      type: string
                      minLength: 1
                      maxLength: 256
                    link:
                      type: object
                      properties:
                        delayUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        jitterUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        lossPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        corruptPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        duplicatePpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        reorderPpm:
                          type: integer
                          minimum: 0
                          maximum: 1000000
                        rateBps:
                          type: integer
                          minimum: 0
                          maximum: 100000000000
                        queueFrames:
                          type: integer
                          minimum: 0
                          maximum: 4096
                        queueBytes:
                          type: integer
                          minimum: 0
                          maximum: 64000000
                        queueUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        targetUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        intervalUs:
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        distribution:
                          type: string
                          enum:
                            - uniform
                            - normal
                            - pareto
                        bursts:
                          anyOf:
                            - type: object
                              properties:
                                startPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                                endPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                                lossPpm:
                                  type: integer
                                  minimum: 1
                                  maximum: 1000000
                              required:
                                - startPpm
                                - endPpm
                                - lossPpm
                              additionalProperties: false
                            - type: "null"
                        trace:
                          anyOf:
                            - type: object
                              properties:
                                name:
                                  type: string
                                  pattern: ^[\w+-][\w.+-]{0,63}$
                                data:
                                  type: string
                                  maxLength: 786432
                              required:
                                - name
                                - data
                              additionalProperties: false
                            - type: "null"
                        discipline:
                          type: string
                          enum:
                            - droptail
                            - codel
                            - fq_codel
                            - pie
                            - red
                        ecn:
                          type: boolean
                        send:
                          type: object
                          properties:
                            delayUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            jitterUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            lossPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            corruptPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            duplicatePpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            reorderPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            rateBps:
                              type: integer
                              minimum: 0
                              maximum: 100000000000
                            queueFrames:
                              type: integer
                              minimum: 0
                              maximum: 4096
                            queueBytes:
                              type: integer
                              minimum: 0
                              maximum: 64000000
                            queueUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            targetUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            intervalUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            distribution:
                              type: string
                              enum:
                                - uniform
                                - normal
                                - pareto
                            bursts:
                              anyOf:
                                - type: object
                                  properties:
                                    startPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                    endPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                    lossPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                  required:
                                    - startPpm
                                    - endPpm
                                    - lossPpm
                                  additionalProperties: false
                                - type: "null"
                            trace:
                              anyOf:
                                - type: object
                                  properties:
                                    name:
                                      type: string
                                      pattern: ^[\w+-][\w.+-]{0,63}$
                                    data:
                                      type: string
                                      maxLength: 786432
                                  required:
                                    - name
                                    - data
                                  additionalProperties: false
                                - type: "null"
                            discipline:
                              type: string
                              enum:
                                - droptail
                                - codel
                                - fq_codel
                                - pie
                                - red
                            ecn:
                              type: boolean
                          additionalProperties: false
                        receive:
                          type: object
                          properties:
                            delayUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            jitterUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            lossPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            corruptPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            duplicatePpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            reorderPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            rateBps:
                              type: integer
                              minimum: 0
                              maximum: 100000000000
                            queueFrames:
                              type: integer
                              minimum: 0
                              maximum: 4096
                            queueBytes:
                              type: integer
                              minimum: 0
                              maximum: 64000000
                            queueUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            targetUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            intervalUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            distribution:
                              type: string
                              enum:
                                - uniform
                                - normal
                                - pareto
                            bursts:
                              anyOf:
                                - type: object
                                  properties:
                                    startPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                    endPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                    lossPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                  required:
                                    - startPpm
                                    - endPpm
                                    - lossPpm
                                  additionalProperties: false
                                - type: "null"
                            trace:
                              anyOf:
                                - type: object
                                  properties:
                                    name:
                                      type: string
                                      pattern: ^[\w+-][\w.+-]{0,63}$
                                    data:
                                      type: string
                                      maxLength: 786432
                                  required:
                                    - name
                                    - data
                                  additionalProperties: false
                                - type: "null"
                            discipline:
                              type: string
                              enum:
                                - droptail
                                - codel
                                - fq_codel
                                - pie
                                - red
                            ecn:
                              type: boolean
                          additionalProperties: false
                        seed:
                          type: integer
                          minimum: 0
                          maximum: 4294967295
                        down:
                          type: boolean
                          const: true
                        carrier:
                          type: boolean
                          const: false
                      additionalProperties: false
                  required:
                    - name
                    - lan
                  additionalProperties: false
              env:
                type: object
                propertyNames:
                  type: string
                  maxLength: 256
                additionalProperties:
                  type: string
                  maxLength: 65536
              files:
                maxItems: 100000
                type: array
                items:
                  type: object
                  properties:
                    path:
                      type: string
                      maxLength: 4096
                    mode:
                      type: integer
                      minimum: 0
                      maximum: 4095
                    data:
                      type: string
                      format: base64
                      contentEncoding: base64
                      pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                    stored:
                      type: object
                      properties:
                        hash:
                          type: string
                          pattern: ^[0-9a-f]{64}$
                        bytes:
                          type: integer
                          minimum: 0
                          maximum: 1073741824
                      required:
                        - hash
                        - bytes
                      additionalProperties: false
                  required:
                    - path
                    - mode
                    - data
                  additionalProperties: false
              shared:
                maxItems: 16
                type: array
                items:
                  type: object
                  properties:
                    path:
                      type: string
                      maxLength: 4096
                    source:
                      type: string
                      maxLength: 4096
                    files:
                      maxItems: 100000
                      type: array
                      items:
                        type: object
                        properties:
                          path:
                            type: string
                            maxLength: 4096
                          mode:
                            type: integer
                            minimum: 0
                            maximum: 4095
                          data:
                            type: string
                            format: base64
                            contentEncoding: base64
                            pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                          stored:
                            type: object
                            properties:
                              hash:
                                type: string
                                pattern: ^[0-9a-f]{64}$
                              bytes:
                                type: integer
                                minimum: 0
                                maximum: 1073741824
                            required:
                              - hash
                              - bytes
                            additionalProperties: false
                        required:
                          - path
                          - mode
                          - data
                        additionalProperties: false
                  required:
                    - path
                    - source
                    - files
                  additionalProperties: false
              run:
                type: string
                maxLength: 4194304
              written:
                type: object
                properties:
                  files:
                    maxItems: 100000
                    type: array
                    items:
                      type: object
                      properties:
                        path:
                          type: string
                          maxLength: 4096
                        mode:
                          type: integer
                          minimum: 0
                          maximum: 4095
                        data:
                          type: string
                          format: base64
                          contentEncoding: base64
                          pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                        stored:
                          type: object
                          properties:
                            hash:
                              type: string
                              pattern: ^[0-9a-f]{64}$
                            bytes:
                              type: integer
                              minimum: 0
                              maximum: 1073741824
                          required:
                            - hash
                            - bytes
                          additionalProperties: false
                      required:
                        - path
                        - mode
                        - data
                      additionalProperties: false
                  run:
                    type: string
                    maxLength: 4194304
                  memoryMiB:
                    type: integer
                    minimum: 1
                    maximum: 1048576
                additionalProperties: false
              container:
                type: object
                properties:
                  entrypoint:
                    maxItems: 256
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                  command:
                    maxItems: 256
                    type: array
                    items:
                      type: string
                      maxLength: 32768
                  user:
                    type: string
                    minLength: 1
                    maxLength: 256
                  services:
                    type: string
                    enum:
                      - none
                additionalProperties: false
              click:
                type: string
                minLength: 1
                maxLength: 256
              jetway:
                type: object
                properties:
                  mode:
                    type: string
                    enum:
                      - nat
                      - bridge
                      - ports
                  bridge:
                    type: string
                    maxLength: 15
                  ports:
                    minItems: 1
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  enabled:
                    type: boolean
                required:
                  - mode
                  - bridge
                additionalProperties: false
            required:
              - name
              - kind
              - driver
              - image
              - memoryMiB
              - nics
              - env
              - files
            additionalProperties: false
        labFolder:
          type: string
          minLength: 1
          maxLength: 4096
        checks:
          $ref: "#/components/schemas/Checks"
        among:
          minItems: 1
          maxItems: 10000
          type: array
          items:
            type: string
            minLength: 1
            maxLength: 256
        fileIndex:
          type: string
          pattern: ^[0-9a-f]{64}$
        former:
          type: object
          properties:
            lans:
              maxItems: 10000
              type: array
              items:
                type: object
                properties:
                  name:
                    type: string
                    minLength: 1
                    maxLength: 256
                  subnet:
                    type: string
                    minLength: 1
                    maxLength: 256
                  ipv6:
                    type: string
                    minLength: 1
                    maxLength: 256
                  mtu:
                    type: integer
                    minimum: 576
                    maximum: 9500
                  reliability:
                    type: string
                    enum:
                      - fec
                  switching:
                    type: string
                    enum:
                      - central
                      - hub
                  cable:
                    type: boolean
                    const: true
                  services:
                    type: object
                    propertyNames:
                      type: string
                      enum:
                        - dhcp
                        - dns
                        - ra
                    additionalProperties:
                      type: string
                      maxLength: 256
                  vswitch:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  gateway:
                    type: string
                    minLength: 1
                    maxLength: 256
                required:
                  - name
                  - vswitch
                additionalProperties: false
            entities:
              maxItems: 5000
              type: array
              items:
                type: object
                properties:
                  name:
                    type: string
                    minLength: 1
                    maxLength: 256
                  kind:
                    type: string
                    enum:
                      - host
                      - router
                      - jetway
                  driver:
                    type: string
                    enum:
                      - uml
                      - netns
                      - tap
                  image:
                    type: string
                    minLength: 1
                    maxLength: 256
                  memoryMiB:
                    type: integer
                    minimum: 1
                    maximum: 1048576
                  limitsPrograms:
                    type: boolean
                  on:
                    type: string
                    minLength: 1
                    maxLength: 256
                  after:
                    maxItems: 5000
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  near:
                    maxItems: 5000
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  apart:
                    maxItems: 5000
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  restart:
                    type: string
                    enum:
                      - failover
                      - on-failure
                      - never
                  keep:
                    type: boolean
                    const: true
                  snapshotSeconds:
                    type: integer
                    minimum: 10
                    maximum: 604800
                  routing:
                    type: string
                    enum:
                      - none
                      - static
                      - ospf
                      - bgp
                      - rip
                      - isis
                  multicast:
                    type: string
                    enum:
                      - pim
                  nat:
                    type: string
                    minLength: 1
                    maxLength: 256
                  rules:
                    maxItems: 64
                    type: array
                    items:
                      type: object
                      properties:
                        from:
                          type: string
                          minLength: 1
                          maxLength: 256
                        to:
                          type: string
                          minLength: 1
                          maxLength: 256
                        proto:
                          type: string
                          enum:
                            - tcp
                            - udp
                            - icmp
                        port:
                          type: integer
                          minimum: 1
                          maximum: 65535
                        via:
                          type: string
                          minLength: 1
                          maxLength: 256
                      required:
                        - via
                      additionalProperties: false
                  anycast:
                    maxItems: 16
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  assigns:
                    maxItems: 128
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  nics:
                    maxItems: 64
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          type: string
                          minLength: 1
                          maxLength: 256
                        lan:
                          type: string
                          minLength: 1
                          maxLength: 256
                        ip:
                          type: string
                          minLength: 1
                          maxLength: 256
                        ipv6:
                          type: string
                          minLength: 1
                          maxLength: 256
                        link:
                          type: object
                          properties:
                            delayUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            jitterUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            lossPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            corruptPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            duplicatePpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            reorderPpm:
                              type: integer
                              minimum: 0
                              maximum: 1000000
                            rateBps:
                              type: integer
                              minimum: 0
                              maximum: 100000000000
                            queueFrames:
                              type: integer
                              minimum: 0
                              maximum: 4096
                            queueBytes:
                              type: integer
                              minimum: 0
                              maximum: 64000000
                            queueUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            targetUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            intervalUs:
                              type: integer
                              minimum: 0
                              maximum: 10000000
                            distribution:
                              type: string
                              enum:
                                - uniform
                                - normal
                                - pareto
                            bursts:
                              anyOf:
                                - type: object
                                  properties:
                                    startPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                    endPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                    lossPpm:
                                      type: integer
                                      minimum: 1
                                      maximum: 1000000
                                  required:
                                    - startPpm
                                    - endPpm
                                    - lossPpm
                                  additionalProperties: false
                                - type: "null"
                            trace:
                              anyOf:
                                - type: object
                                  properties:
                                    name:
                                      type: string
                                      pattern: ^[\w+-][\w.+-]{0,63}$
                                    data:
                                      type: string
                                      maxLength: 786432
                                  required:
                                    - name
                                    - data
                                  additionalProperties: false
                                - type: "null"
                            discipline:
                              type: string
                              enum:
                                - droptail
                                - codel
                                - fq_codel
                                - pie
                                - red
                            ecn:
                              type: boolean
                            send:
                              type: object
                              properties:
                                delayUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                jitterUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                lossPpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                corruptPpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                duplicatePpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                reorderPpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                rateBps:
                                  type: integer
                                  minimum: 0
                                  maximum: 100000000000
                                queueFrames:
                                  type: integer
                                  minimum: 0
                                  maximum: 4096
                                queueBytes:
                                  type: integer
                                  minimum: 0
                                  maximum: 64000000
                                queueUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                targetUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                intervalUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                distribution:
                                  type: string
                                  enum:
                                    - uniform
                                    - normal
                                    - pareto
                                bursts:
                                  anyOf:
                                    - type: object
                                      properties:
                                        startPpm:
                                          type: integer
                                          minimum: 1
                                          maximum: 1000000
                                        endPpm:
                                          type: integer
                                          minimum: 1
                                          maximum: 1000000
                                        lossPpm:
                                          type: integer
                                          minimum: 1
                                          maximum: 1000000
                                      required:
                                        - startPpm
                                        - endPpm
                                        - lossPpm
                                      additionalProperties: false
                                    - type: "null"
                                trace:
                                  anyOf:
                                    - type: object
                                      properties:
                                        name:
                                          type: string
                                          pattern: ^[\w+-][\w.+-]{0,63}$
                                        data:
                                          type: string
                                          maxLength: 786432
                                      required:
                                        - name
                                        - data
                                      additionalProperties: false
                                    - type: "null"
                                discipline:
                                  type: string
                                  enum:
                                    - droptail
                                    - codel
                                    - fq_codel
                                    - pie
                                    - red
                                ecn:
                                  type: boolean
                              additionalProperties: false
                            receive:
                              type: object
                              properties:
                                delayUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                jitterUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                lossPpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                corruptPpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                duplicatePpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                reorderPpm:
                                  type: integer
                                  minimum: 0
                                  maximum: 1000000
                                rateBps:
                                  type: integer
                                  minimum: 0
                                  maximum: 100000000000
                                queueFrames:
                                  type: integer
                                  minimum: 0
                                  maximum: 4096
                                queueBytes:
                                  type: integer
                                  minimum: 0
                                  maximum: 64000000
                                queueUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                targetUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                intervalUs:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000000
                                distribution:
                                  type: string
                                  enum:
                                    - uniform
                                    - normal
                                    - pareto
                                bursts:
                                  anyOf:
                                    - type: object
                                      properties:
                                        startPpm:
                                          type: integer
                                          minimum: 1
                                          maximum: 1000000
                                        endPpm:
                                          type: integer
                                          minimum: 1
                                          maximum: 1000000
                                        lossPpm:
                                          type: integer
                                          minimum: 1
                                          maximum: 1000000
                                      required:
                                        - startPpm
                                        - endPpm
                                        - lossPpm
                                      additionalProperties: false
                                    - type: "null"
                                trace:
                                  anyOf:
                                    - type: object
                                      properties:
                                        name:
                                          type: string
                                          pattern: ^[\w+-][\w.+-]{0,63}$
                                        data:
                                          type: string
                                          maxLength: 786432
                                      required:
                                        - name
                                        - data
                                      additionalProperties: false
                                    - type: "null"
                                discipline:
                                  type: string
                                  enum:
                                    - droptail
                                    - codel
                                    - fq_codel
                                    - pie
                                    - red
                                ecn:
                                  type: boolean
                              additionalProperties: false
                            seed:
                              type: integer
                              minimum: 0
                              maximum: 4294967295
                            down:
                              type: boolean
                              const: true
                            carrier:
                              type: boolean
                              const: false
                          additionalProperties: false
                      required:
                        - name
                        - lan
                      additionalProperties: false
                  env:
                    type: object
                    propertyNames:
                      type: string
                      maxLength: 256
                    additionalProperties:
                      type: string
                      maxLength: 65536
                  files:
                    maxItems: 100000
                    type: array
                    items:
                      type: object
                      properties:
                        path:
                          type: string
                          maxLength: 4096
                        mode:
                          type: integer
                          minimum: 0
                          maximum: 4095
                        data:
                          type: string
                          format: base64
                          contentEncoding: base64
                          pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                        stored:
                          type: object
                          properties:
                            hash:
                              type: string
                              pattern: ^[0-9a-f]{64}$
                            bytes:
                              type: integer
                              minimum: 0
                              maximum: 1073741824
                          required:
                            - hash
                            - bytes
                          additionalProperties: false
                      required:
                        - path
                        - mode
                        - data
                      additionalProperties: false
                  shared:
                    maxItems: 16
                    type: array
                    items:
                      type: object
                      properties:
                        path:
                          type: string
                          maxLength: 4096
                        source:
                          type: string
                          maxLength: 4096
                        files:
                          maxItems: 100000
                          type: array
                          items:
                            type: object
                            properties:
                              path:
                                type: string
                                maxLength: 4096
                              mode:
                                type: integer
                                minimum: 0
                                maximum: 4095
                              data:
                                type: string
                                format: base64
                                contentEncoding: base64
                                pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                              stored:
                                type: object
                                properties:
                                  hash:
                                    type: string
                                    pattern: ^[0-9a-f]{64}$
                                  bytes:
                                    type: integer
                                    minimum: 0
                                    maximum: 1073741824
                                required:
                                  - hash
                                  - bytes
                                additionalProperties: false
                            required:
                              - path
                              - mode
                              - data
                            additionalProperties: false
                      required:
                        - path
                        - source
                        - files
                      additionalProperties: false
                  run:
                    type: string
                    maxLength: 4194304
                  written:
                    type: object
                    properties:
                      files:
                        maxItems: 100000
                        type: array
                        items:
                          type: object
                          properties:
                            path:
                              type: string
                              maxLength: 4096
                            mode:
                              type: integer
                              minimum: 0
                              maximum: 4095
                            data:
                              type: string
                              format: base64
                              contentEncoding: base64
                              pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                            stored:
                              type: object
                              properties:
                                hash:
                                  type: string
                                  pattern: ^[0-9a-f]{64}$
                                bytes:
                                  type: integer
                                  minimum: 0
                                  maximum: 1073741824
                              required:
                                - hash
                                - bytes
                              additionalProperties: false
                          required:
                            - path
                            - mode
                            - data
                          additionalProperties: false
                      run:
                        type: string
                        maxLength: 4194304
                      memoryMiB:
                        type: integer
                        minimum: 1
                        maximum: 1048576
                    additionalProperties: false
                  container:
                    type: object
                    properties:
                      entrypoint:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          maxLength: 32768
                      command:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          maxLength: 32768
                      user:
                        type: string
                        minLength: 1
                        maxLength: 256
                      services:
                        type: string
                        enum:
                          - none
                    additionalProperties: false
                  click:
                    type: string
                    minLength: 1
                    maxLength: 256
                  jetway:
                    type: object
                    properties:
                      mode:
                        type: string
                        enum:
                          - nat
                          - bridge
                          - ports
                      bridge:
                        type: string
                        maxLength: 15
                      ports:
                        minItems: 1
                        maxItems: 64
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 256
                      enabled:
                        type: boolean
                    required:
                      - mode
                      - bridge
                    additionalProperties: false
                required:
                  - name
                  - kind
                  - driver
                  - image
                  - memoryMiB
                  - nics
                  - env
                  - files
                additionalProperties: false
          required:
            - lans
            - entities
          additionalProperties: false
        rendezvous:
          type: string
          minLength: 1
          maxLength: 256
        placement:
          type: string
          enum:
            - fixed
            - adaptive
        threads:
          type: integer
          minimum: 2
          maximum: 8
        admit:
          type: string
          enum:
            - members
            - approved
      required:
        - name
        - lans
        - entities
      additionalProperties: false
    Checks:
      maxItems: 200
      type: array
      items:
        oneOf:
          - type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 80
              from:
                type: string
                minLength: 1
                maxLength: 256
              points:
                type: number
                minimum: 0
                maximum: 1000
              hint:
                type: string
                maxLength: 1000
              deadlineMs:
                type: number
                minimum: 0
                maximum: 600000
              to:
                type: string
                minLength: 1
                maxLength: 256
              ipv6:
                type: boolean
              tcp:
                type: integer
                minimum: 1
                maximum: 65535
              kind:
                type: string
                const: reachable
              path:
                maxItems: 255
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
            required:
              - name
              - from
              - to
              - kind
            additionalProperties: false
          - type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 80
              from:
                type: string
                minLength: 1
                maxLength: 256
              points:
                type: number
                minimum: 0
                maximum: 1000
              hint:
                type: string
                maxLength: 1000
              deadlineMs:
                type: number
                minimum: 0
                maximum: 600000
              to:
                type: string
                minLength: 1
                maxLength: 256
              ipv6:
                type: boolean
              tcp:
                type: integer
                minimum: 1
                maximum: 65535
              kind:
                type: string
                const: unreachable
              unsent:
                type: boolean
            required:
              - name
              - from
              - to
              - kind
            additionalProperties: false
          - type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 80
              from:
                type: string
                minLength: 1
                maxLength: 256
              points:
                type: number
                minimum: 0
                maximum: 1000
              hint:
                type: string
                maxLength: 1000
              deadlineMs:
                type: number
                minimum: 0
                maximum: 600000
              kind:
                type: string
                const: route
              prefix:
                type: string
                minLength: 1
                maxLength: 256
              via:
                type: string
                minLength: 1
                maxLength: 256
              protocol:
                type: string
                enum:
                  - connected
                  - static
                  - ospf
                  - bgp
                  - rip
                  - isis
            required:
              - name
              - from
              - kind
              - prefix
            additionalProperties: false
          - type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 80
              from:
                type: string
                minLength: 1
                maxLength: 256
              points:
                type: number
                minimum: 0
                maximum: 1000
              hint:
                type: string
                maxLength: 1000
              deadlineMs:
                type: number
                minimum: 0
                maximum: 600000
              kind:
                type: string
                enum:
                  - bgp
                  - ospf
              neighbour:
                type: string
                minLength: 1
                maxLength: 256
              ipv6:
                type: boolean
            required:
              - name
              - from
              - kind
              - neighbour
            additionalProperties: false
          - type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 80
              from:
                type: string
                minLength: 1
                maxLength: 256
              points:
                type: number
                minimum: 0
                maximum: 1000
              hint:
                type: string
                maxLength: 1000
              deadlineMs:
                type: number
                minimum: 0
                maximum: 600000
              kind:
                type: string
                const: dns
              query:
                type: string
                minLength: 1
                maxLength: 256
              server:
                type: string
                minLength: 1
                maxLength: 256
              answer:
                type: string
                minLength: 1
                maxLength: 256
              ipv6:
                type: boolean
            required:
              - name
              - from
              - kind
              - query
            additionalProperties: false
          - type: object
            properties:
              name:
                type: string
                minLength: 1
                maxLength: 80
              from:
                type: string
                minLength: 1
                maxLength: 256
              points:
                type: number
                minimum: 0
                maximum: 1000
              hint:
                type: string
                maxLength: 1000
              deadlineMs:
                type: number
                minimum: 0
                maximum: 600000
              kind:
                type: string
                const: run
              command:
                type: string
                minLength: 1
                maxLength: 8192
              status:
                anyOf:
                  - type: integer
                    minimum: 0
                    maximum: 255
                  - type: string
                    const: any
              contains:
                type: string
                minLength: 1
                maxLength: 256
              matches:
                type: string
                minLength: 1
                maxLength: 256
              json: {}
            required:
              - name
              - from
              - kind
              - command
            additionalProperties: false
  responses:
    Failed:
      description: The request is not valid (400), or the daemon refused it (409)
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
