openapi: 3.1.0
info:
  title: VIOLIN
  version: 0.7.0
  description: |-
    Requests to the daemon of a host, which listens on the socket `api.sock` in the folder of the host:

        curl --unix-socket /var/lib/violin/api.sock http://localhost/list --json '{}'

    Every method is a POST request with a JSON body. Bytes are in base64. Later releases can add fields to
    answers. A stream has one JSON document on each line: rows, then `ok` or `error`. The path `/session`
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
                    $ref: "#/components/schemas/About"
        4XX:
          $ref: "#/components/responses/Failed"
  /folder:
    post:
      operationId: folder
      summary: Checks the folder of this host
      description: Checks the folder of this host. `dir` is its path, as the texts of the checks have it.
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
                    type: object
                    required:
                      - name
                      - slices
                      - checks
                      - dir
                    properties:
                      name:
                        description: "Name of its host; null: it has no readable identity."
                        anyOf:
                          - type: string
                          - type: "null"
                      slices:
                        description: Number of VIOLINs with a running slice.
                        type: number
                      checks:
                        type: array
                        items:
                          $ref: "#/components/schemas/Check"
                      dir:
                        type: string
        4XX:
          $ref: "#/components/responses/Failed"
  /problems:
    post:
      operationId: problems
      summary: Lists what needs attention on this host, in its mesh and in its VIOLINs
      description: Lists what needs attention on this host, in its mesh and in its VIOLINs.
        docs/reference/problems.md has the codes. `withoutFolder` leaves out the problems that `folder` finds.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                withoutFolder:
                  type: boolean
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
                    $ref: "#/components/schemas/ProblemReport"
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
              properties:
                maxLoads:
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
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
                    type: array
                    items:
                      $ref: "#/components/schemas/HostRow"
        4XX:
          $ref: "#/components/responses/Failed"
  /connections:
    post:
      operationId: connections
      summary: Asks other members, given by their ids, for their connections to each other
      description: Asks other members, given by their ids, for their connections to each other. No member pings or
        dials for this. A member that is not connected to this host, or does not answer, is left out.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                hosts:
                  maxItems: 50
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 256
              required:
                - hosts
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
                    type: array
                    items:
                      $ref: "#/components/schemas/HostConnections"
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
                    type: array
                    items:
                      $ref: "#/components/schemas/Finding"
        4XX:
          $ref: "#/components/responses/Failed"
  /ping:
    post:
      operationId: ping
      summary: Sends frames to a member in each common VIOLIN, and pings its daemon
      description: Sends frames to a member in each common VIOLIN, and pings its daemon. With `entity`, the frames
        go only to that machine of the member; `violin` is an id.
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
                entity:
                  type: object
                  properties:
                    violin:
                      type: string
                      minLength: 1
                      maxLength: 256
                    name:
                      type: string
                      minLength: 1
                      maxLength: 256
                  required:
                    - violin
                    - name
                  additionalProperties: false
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
                    $ref: "#/components/schemas/HostPing"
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
                network:
                  type: string
                  minLength: 1
                  maxLength: 256
                ephemeralMs:
                  type: number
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
                    $ref: "#/components/schemas/CreatedInvite"
        4XX:
          $ref: "#/components/responses/Failed"
  /finishJoin:
    post:
      operationId: finishJoin
      summary: Waits until a host that has just joined has exchanged records with a member, and returns its name then
      description: Waits until a host that has just joined has exchanged records with a member, and returns its name then.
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
                    type: object
                    required:
                      - name
                    properties:
                      name:
                        type: string
                      unanswered:
                        description: Addresses that `violin join` gave to a member, if no other member answers there.
                        type: array
                        items:
                          type: string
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
                    type: object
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
                    type: array
                    items:
                      $ref: "#/components/schemas/InviteRow"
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
                    type: array
                    items:
                      $ref: "#/components/schemas/AdminRow"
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
                purge:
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
                    $ref: "#/components/schemas/Revoked"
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
                    type: object
                    required:
                      - owner
                      - text
                    properties:
                      owner:
                        type: string
                      text:
                        type: string
                      warnings:
                        description: "What ends with the host, and what the revocation cannot achieve; absent: nothing."
                        type: array
                        items:
                          type: string
                      leftBehind:
                        type: array
                        items:
                          $ref: "#/components/schemas/LeftBehind"
        4XX:
          $ref: "#/components/responses/Failed"
  /previewSetting:
    post:
      operationId: previewSetting
      summary: Returns the machines, as `NAME/MACHINE`, that this host would stop if a setting had this value; null
      description: "Returns the machines, as `NAME/MACHINE`, that this host would stop if a setting had this value;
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
                    type: object
                    required:
                      - stops
                    properties:
                      stops:
                        type: array
                        items:
                          type: string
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
                    type: object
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
                    $ref: "#/components/schemas/StoredState"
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
                    classFiles:
                      type: object
                      propertyNames:
                        type: string
                        pattern: ^\w[\w.-]{0,99}(?:\/\w[\w.-]{0,99}){0,3}$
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
                    $ref: "#/components/schemas/Succession"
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
                    $ref: "#/components/schemas/RestoredViolins"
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
                    type: array
                    items:
                      type: string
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
                        maximum: 2097152000
                      at:
                        type: integer
                        minimum: 0
                        maximum: 2097152000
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
                    type: object
        4XX:
          $ref: "#/components/responses/Failed"
  /choosePorts:
    post:
      operationId: choosePorts
      summary: Returns the port of this host for each published port of a VIOLIN, without reserving it
      description: Returns the port of this host for each published port of a VIOLIN, without reserving it. A port
        that the daemon may not bind moves up by 8000 if that port is free. With `isAny`, a port keeps its
        current number or gets a free one.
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
                ports:
                  maxItems: 5000
                  type: array
                  items:
                    type: object
                    properties:
                      address:
                        anyOf:
                          - type: string
                            format: ipv4
                            pattern: ^(?:(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])\.){3}(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9][0-9]|[0-9])$
                          - type: string
                            format: ipv6
                            pattern: ^((([0-9a-fA-F]{1,4}:){6}|:(:[0-9a-fA-F]{1,4}){0,5}:|([0-9a-fA-F]{1,4}:){1,5}:|([0-9a-fA-F]{1,4}:){1,4}:[0-9a-fA-F]{1,4}:|([0-9a-fA-F]{1,4}:){1,3}(:[0-9a-fA-F]{1,4}){1,2}:|([0-9a-fA-F]{1,4}:){1,2}(:[0-9a-fA-F]{1,4}){1,3}:|[0-9a-fA-F]{1,4}:(:[0-9a-fA-F]{1,4}){1,4}:)([0-9a-fA-F]{1,4}:[0-9a-fA-F]{1,4}|((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9]))|([0-9a-fA-F]{1,4}:){1,7}:|([0-9a-fA-F]{1,4}:){1,6}:[0-9a-fA-F]{1,4}|::([0-9a-fA-F]{1,4})?)$
                      port:
                        type: integer
                        minimum: 1
                        maximum: 65535
                      protocol:
                        type: string
                        enum:
                          - tcp
                          - udp
                      entity:
                        type: string
                        minLength: 1
                        maxLength: 256
                      target:
                        type: integer
                        minimum: 1
                        maximum: 65535
                      isAny:
                        type: boolean
                    required:
                      - port
                      - protocol
                      - entity
                      - target
                      - isAny
                    additionalProperties: false
              required:
                - name
                - ports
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
                    type: array
                    items:
                      type: number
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
                    $ref: "#/components/schemas/Plan"
        4XX:
          $ref: "#/components/responses/Failed"
  /apply:
    post:
      operationId: apply
      summary: Creates or changes a VIOLIN to match a topology
      description: Creates or changes a VIOLIN to match a topology. With `update`, unchanged machines of earlier
        releases restart if this release gives them other values or images. Machines in a slice of the
        previous release restart with their files.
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
                outlastsServices:
                  type: boolean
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
                        $ref: "#/components/schemas/Progress"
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
                withOwnLab:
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
                    $ref: "#/components/schemas/Topology"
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
                    type: array
                    items:
                      $ref: "#/components/schemas/ListRow"
        4XX:
          $ref: "#/components/responses/Failed"
  /show:
    post:
      operationId: show
      summary: Shows a VIOLIN
      description: Shows a VIOLIN. With `here`, throws if this host knows no machines of the VIOLIN; the remedy
        names its hosts. `brief` implies `here`, and leaves out the paths and counters of slices that do not
        answer at once.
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
                brief:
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
                    $ref: "#/components/schemas/Show"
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
                        $ref: "#/components/schemas/WatchRow"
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
                    $ref: "#/components/schemas/Stats"
        4XX:
          $ref: "#/components/responses/Failed"
  /config:
    post:
      operationId: config
      summary: Returns the configuration of the services of each machine
      description: Returns the configuration of the services of each machine.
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
                    type: array
                    items:
                      $ref: "#/components/schemas/EntityConfig"
        4XX:
          $ref: "#/components/responses/Failed"
  /wait:
    post:
      operationId: wait
      summary: Waits until all machines of a VIOLIN run, or until it is deleted
      description: Waits until all machines of a VIOLIN run, or until it is deleted.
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
                    type: object
                    required:
                      - state
                    properties:
                      state:
                        $ref: "#/components/schemas/ViolinState"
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
                trash:
                  type: boolean
                volumes:
                  type: string
                  enum:
                    - all
                    - created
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /checkpoint:
    post:
      operationId: checkpoint
      summary: Saves the kept files of all machines, and the disks and memory of those under QEMU, as one consistent
        cut
      description: Saves the kept files of all machines, and the disks and memory of those under QEMU, as one
        consistent cut.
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
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                replace:
                  type: boolean
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /checkpoints:
    post:
      operationId: checkpoints
      summary: Returns the checkpoints of a VIOLIN, oldest first
      description: Returns the checkpoints of a VIOLIN, oldest first.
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
                    type: array
                    items:
                      $ref: "#/components/schemas/CheckpointRow"
        4XX:
          $ref: "#/components/responses/Failed"
  /deleteCheckpoint:
    post:
      operationId: deleteCheckpoint
      summary: Deletes a checkpoint from all hosts
      description: Deletes a checkpoint from all hosts.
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
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - violin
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /rollback:
    post:
      operationId: rollback
      summary: Returns a VIOLIN to a checkpoint, by default the last one, and waits until it runs
      description: Returns a VIOLIN to a checkpoint, by default the last one, and waits until it runs.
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
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /volumes:
    post:
      operationId: volumes
      summary: Lists the volumes of a VIOLIN's name, or all
      description: Lists the volumes of a VIOLIN's name, or all.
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
                    $ref: "#/components/schemas/VolumeList"
        4XX:
          $ref: "#/components/responses/Failed"
  /checkBinds:
    post:
      operationId: checkBinds
      summary: Returns for each folder why this host cannot mount it in a machine; null
      description: "Returns for each folder why this host cannot mount it in a machine; null: it can. Refuses the
        host's own folder."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                folders:
                  maxItems: 5000
                  type: array
                  items:
                    type: string
              required:
                - folders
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
                    type: object
                    required:
                      - problems
                    properties:
                      problems:
                        type: array
                        items:
                          anyOf:
                            - type: string
                            - type: "null"
                      isTemporary:
                        description: A temporary host gives its machines only copies.
                        const: true
        4XX:
          $ref: "#/components/responses/Failed"
  /removeVolumes:
    post:
      operationId: removeVolumes
      summary: Moves a volume that no machine mounts to the trash
      description: Moves a volume that no machine mounts to the trash. Without `name`, moves all such volumes of the
        VIOLIN.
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
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - violin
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /trash:
    post:
      operationId: trash
      summary: Lists the trash
      description: "Lists the trash. `which`: the id of an item, or the name of a VIOLIN."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                which:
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
                    $ref: "#/components/schemas/TrashList"
        4XX:
          $ref: "#/components/responses/Failed"
  /forecastTrash:
    post:
      operationId: forecastTrash
      summary: Warns of the files of a VIOLIN that the trash could not keep now
      description: Warns of the files of a VIOLIN that the trash could not keep now. Without `only`, the VIOLIN
        would give up all.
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
                only:
                  type: object
                  properties:
                    kind:
                      type: string
                      enum:
                        - kept
                        - checkpoint
                    name:
                      type: string
                      minLength: 1
                      maxLength: 256
                  required:
                    - kind
                  additionalProperties: false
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
                    type: object
                    required:
                      - warnings
                    properties:
                      warnings:
                        type: array
                        items:
                          type: string
        4XX:
          $ref: "#/components/responses/Failed"
  /emptyTrash:
    post:
      operationId: emptyTrash
      summary: Deletes the items that `trash` lists, and returns them
      description: Deletes the items that `trash` lists, and returns them.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                which:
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
                    $ref: "#/components/schemas/TrashList"
        4XX:
          $ref: "#/components/responses/Failed"
  /restoreTrash:
    post:
      operationId: restoreTrash
      summary: Gives kept files or a volume to their machines, which restart, a checkpoint to a VIOLIN, or results
        to the class `violin`
      description: Gives kept files or a volume to their machines, which restart, a checkpoint to a VIOLIN, or
        results to the class `violin`. The default is the former name.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                id:
                  type: string
                  minLength: 1
                  maxLength: 256
                violin:
                  type: string
                  minLength: 1
                  maxLength: 256
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - id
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /readTrash:
    post:
      operationId: readTrash
      summary: Returns a shared folder, changed files or replaced edits as a tar archive, in pieces of base64
      description: Returns a shared folder, changed files or replaced edits as a tar archive, in pieces of base64. A
        guest controls its content.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                id:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - id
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
                        type: object
                        required:
                          - data
                        properties:
                          data:
                            type: string
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /putClass:
    post:
      operationId: putClass
      summary: Stores the roster of a class, and first a version of its exercise or the records of a copy's
        machines, if the request has them
      description: Stores the roster of a class, and first a version of its exercise or the records of a copy's
        machines, if the request has them.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                content:
                  type: object
                  properties:
                    format:
                      type: number
                      const: 1
                    name:
                      type: string
                    exercise:
                      type: object
                      properties:
                        file:
                          type: string
                        variables:
                          type: object
                          propertyNames:
                            type: string
                          additionalProperties:
                            type: string
                        driver:
                          type: string
                          enum:
                            - uml
                            - netns
                            - qemu
                        labRoot:
                          type: string
                        checks:
                          type: string
                        hosts:
                          type: array
                          items:
                            type: string
                      required:
                        - file
                        - variables
                    delimiter:
                      type: string
                      minLength: 1
                      maxLength: 1
                    students:
                      type: array
                      items:
                        type: object
                        properties:
                          id:
                            type: string
                          name:
                            type: string
                          key:
                            type: string
                          email:
                            type: string
                          host:
                            type:
                              - string
                              - "null"
                          hostId:
                            type:
                              - string
                              - "null"
                          copy:
                            type: string
                          violin:
                            type:
                              - string
                              - "null"
                          version:
                            type: integer
                            minimum: 1
                            maximum: 9007199254740991
                          unfinished:
                            type: integer
                            minimum: -9007199254740991
                            maximum: 9007199254740991
                          startedMs:
                            type: integer
                            minimum: -9007199254740991
                            maximum: 9007199254740991
                          cells:
                            type: object
                            propertyNames:
                              type: string
                            additionalProperties:
                              type: string
                        required:
                          - id
                          - name
                          - key
                          - host
                          - copy
                          - violin
                  required:
                    - format
                    - name
                    - exercise
                    - delimiter
                    - students
                version:
                  type: object
                  properties:
                    number:
                      type: integer
                      minimum: 1
                      maximum: 9007199254740991
                    data:
                      type: string
                      format: base64
                      contentEncoding: base64
                      pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                  required:
                    - number
                    - data
                  additionalProperties: false
                machines:
                  type: object
                  properties:
                    student:
                      type: string
                    data:
                      type: string
                      format: base64
                      contentEncoding: base64
                      pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                  required:
                    - student
                    - data
                  additionalProperties: false
              required:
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
                    type: object
        4XX:
          $ref: "#/components/responses/Failed"
  /addClassResult:
    post:
      operationId: addClassResult
      summary: Stores a result of a student, which then never changes
      description: Stores a result of a student, which then never changes.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                student:
                  type: string
                result:
                  type: object
                  properties:
                    kind:
                      type: string
                      enum:
                        - check
                        - hand-in
                        - grade
                    atMs:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                    version:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                    report:
                      type: object
                      properties:
                        violin:
                          type: string
                        passed:
                          type: boolean
                        points:
                          type: number
                        maxPoints:
                          type: number
                        results:
                          type: array
                          items:
                            type: object
                            properties:
                              name:
                                type: string
                              status:
                                type: string
                                enum:
                                  - passed
                                  - failed
                                  - skipped
                              points:
                                type: number
                              maxPoints:
                                type: number
                              hint:
                                type:
                                  - string
                                  - "null"
                              detail:
                                type: string
                              attempts:
                                type: number
                              durationMs:
                                type: number
                            required:
                              - name
                              - status
                              - points
                              - maxPoints
                              - hint
                              - detail
                              - attempts
                              - durationMs
                            additionalProperties: false
                      required:
                        - violin
                        - passed
                        - points
                        - maxPoints
                        - results
                      additionalProperties: false
                    note:
                      type: string
                    checks:
                      type: string
                    requestId:
                      type: string
                  required:
                    - kind
                    - atMs
                    - version
                    - report
                    - note
                  additionalProperties: false
                work:
                  type: array
                  items:
                    type: object
                    properties:
                      path:
                        type: string
                      data:
                        type: string
                        format: base64
                        contentEncoding: base64
                        pattern: ^$|^(?:[0-9a-zA-Z+/]{4})*(?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$
                    required:
                      - path
                      - data
                    additionalProperties: false
              required:
                - name
                - student
                - result
                - work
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
                    type: object
                    required:
                      - number
                    properties:
                      number:
                        type: number
        4XX:
          $ref: "#/components/responses/Failed"
  /removeStudents:
    post:
      operationId: removeStudents
      summary: Removes students with their results, and the class with its last student
      description: Removes students with their results, and the class with its last student.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name:
                  type: string
                students:
                  type: array
                  items:
                    type: string
              required:
                - name
                - students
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
                    type: object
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
                    type: object
                    required:
                      - active
                      - term
                    properties:
                      active:
                        type: string
                      term:
                        type: number
                      isWire:
                        description: Nothing has moved, because the vLAN has no vSwitch.
                        const: true
                      warning:
                        type: string
                      diagnoses:
                        $ref: "#/components/schemas/Diagnoses"
        4XX:
          $ref: "#/components/responses/Failed"
  /move:
    post:
      operationId: move
      summary: Moves a machine
      description: "Moves a machine: it starts with its files on the new host, and stops on the old one."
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
                filesOf:
                  $ref: "#/components/schemas/Topology"
                discard:
                  type: boolean
                  const: true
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
                        $ref: "#/components/schemas/Progress"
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
      summary: Adds a vNIC to a running machine
      description: Adds a vNIC to a running machine. Changes the record like `apply`.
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
                        $ref: "#/components/schemas/Progress"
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
      summary: Removes a vNIC from a running machine
      description: Removes a vNIC from a running machine.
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
                        $ref: "#/components/schemas/Progress"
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
                    type: array
                    items:
                      $ref: "#/components/schemas/ImageRow"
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
                        $ref: "#/components/schemas/Progress"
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
                    $ref: "#/components/schemas/RemovedImage"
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
                        $ref: "#/components/schemas/Progress"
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
                    type: object
                    required:
                      - owner
                      - text
                    properties:
                      owner:
                        type: string
                      text:
                        type: string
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
                    - qemu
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
                        $ref: "#/components/schemas/AttachRow"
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
                    type: array
                    items:
                      $ref: "#/components/schemas/NetworkRow"
        4XX:
          $ref: "#/components/responses/Failed"
  /network:
    post:
      operationId: network
      summary: Shows a network with its members, and the ways of frames to them
      description: Shows a network with its members, and the ways of frames to them.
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
                    $ref: "#/components/schemas/NetworkShow"
        4XX:
          $ref: "#/components/responses/Failed"
  /networkRules:
    post:
      operationId: networkRules
      summary: Returns the access rules of a network, with the counters of this host
      description: Returns the access rules of a network, with the counters of this host.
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
                    $ref: "#/components/schemas/NetworkRules"
        4XX:
          $ref: "#/components/responses/Failed"
  /explainAccess:
    post:
      operationId: explainAccess
      summary: Returns the access rule that decides about a connection
      description: Returns the access rule that decides about a connection.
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
                from:
                  type: string
                  minLength: 1
                  maxLength: 256
                to:
                  type: string
                  minLength: 1
                  maxLength: 256
                port:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - from
                - to
                - port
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
                    $ref: "#/components/schemas/AccessExplanation"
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
                ipv6:
                  type: boolean
                acceptDomains:
                  maxItems: 1024
                  type: array
                  items:
                    type: string
                    maxLength: 1024
                routes:
                  maxItems: 64
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 256
                siteToSite:
                  type: boolean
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
                        $ref: "#/components/schemas/Progress"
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
      description: Attaches this host to a network permanently, or changes its options there. The daemon finishes
        the join if the caller leaves.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                invitedTo:
                  type: string
                  pattern: ^[0-9a-f]{24,64}$
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                ip:
                  type: string
                  minLength: 1
                  maxLength: 256
                acceptDomains:
                  maxItems: 1024
                  type: array
                  items:
                    type: string
                    maxLength: 1024
                routes:
                  maxItems: 64
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 256
                siteToSite:
                  type: boolean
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
                        $ref: "#/components/schemas/Progress"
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /enableNetworkIpv6:
    post:
      operationId: enableNetworkIpv6
      summary: Gives the members of a network without IPv6 addresses of a random unique local /64
      description: Gives the members of a network without IPv6 addresses of a random unique local /64. Needs its owner.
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /addDevice:
    post:
      operationId: addDevice
      summary: Adds a device to a vLAN
      description: Adds a device to a vLAN. Opens a portal on this host if the device is to use it.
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
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                publicKey:
                  type: string
                  pattern: ^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$
                lan:
                  type: string
                  minLength: 1
                  maxLength: 256
                ip:
                  type: string
                  minLength: 1
                  maxLength: 256
                portals:
                  maxItems: 256
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 256
                exit:
                  anyOf:
                    - type: string
                      minLength: 1
                      maxLength: 256
                    - type: "null"
              required:
                - violin
                - name
                - publicKey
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
                        anyOf:
                          - $ref: "#/components/schemas/DeviceSettings"
                          - type: object
                            required:
                              - kind
                              - plan
                            properties:
                              kind:
                                const: plan
                              plan:
                                $ref: "#/components/schemas/Plan"
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: step
                              text:
                                type: string
                              running:
                                type: string
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: waiting
                              text:
                                type: string
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: warning
                              text:
                                type: string
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: done
                              text:
                                type: string
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /changeDevice:
    post:
      operationId: changeDevice
      summary: Changes the portals or the exit of a device, and reports its settings
      description: Changes the portals or the exit of a device, and reports its settings.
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
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
                portals:
                  maxItems: 256
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 256
                exit:
                  anyOf:
                    - type: string
                      minLength: 1
                      maxLength: 256
                    - type: "null"
              required:
                - violin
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
                        anyOf:
                          - $ref: "#/components/schemas/DeviceSettings"
                          - type: object
                            required:
                              - kind
                              - plan
                            properties:
                              kind:
                                const: plan
                              plan:
                                $ref: "#/components/schemas/Plan"
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: step
                              text:
                                type: string
                              running:
                                type: string
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: waiting
                              text:
                                type: string
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: warning
                              text:
                                type: string
                          - type: object
                            required:
                              - kind
                              - text
                            properties:
                              kind:
                                const: done
                              text:
                                type: string
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /removeDevice:
    post:
      operationId: removeDevice
      summary: Removes a device, and checks that its portals reject it
      description: Removes a device, and checks that its portals reject it.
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
                name:
                  type: string
                  minLength: 1
                  maxLength: 256
              required:
                - violin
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /devices:
    post:
      operationId: devices
      summary: Lists the devices of a VIOLIN with the answers of their portals
      description: Lists the devices of a VIOLIN with the answers of their portals.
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
                    type: array
                    items:
                      $ref: "#/components/schemas/DeviceRow"
        4XX:
          $ref: "#/components/responses/Failed"
  /openPortal:
    post:
      operationId: openPortal
      summary: Lets the devices that the owner assigns to this host enter a VIOLIN here
      description: Lets the devices that the owner assigns to this host enter a VIOLIN here.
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
                port:
                  type: integer
                  minimum: 1
                  maximum: 65535
                announce:
                  type: string
                  maxLength: 300
              required:
                - violin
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /closePortal:
    post:
      operationId: closePortal
      description: ""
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
              required:
                - violin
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /firewalls:
    post:
      operationId: firewalls
      summary: Probes the doors of this host and the DNS of its exit
      description: Probes the doors of this host and the DNS of its exit. Returns what a firewall drops, each as
        `problem; remedy`.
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
                    type: object
                    required:
                      - warnings
                    properties:
                      warnings:
                        type: array
                        items:
                          type: string
        4XX:
          $ref: "#/components/responses/Failed"
  /servePages:
    post:
      operationId: servePages
      summary: Serves the pages of a class from now on, and returns their port when they answer
      description: Serves the pages of a class from now on, and returns their port when they answer. Null ends that.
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
                settings:
                  anyOf:
                    - type: object
                      properties:
                        listen:
                          type: object
                          properties:
                            host:
                              type: string
                              minLength: 1
                              maxLength: 256
                            port:
                              type: integer
                              minimum: 0
                              maximum: 65535
                          required:
                            - host
                            - port
                          additionalProperties: false
                        certificate:
                          anyOf:
                            - type: object
                              properties:
                                cert:
                                  type: string
                                  maxLength: 4096
                                key:
                                  type: string
                                  maxLength: 4096
                              required:
                                - cert
                                - key
                              additionalProperties: false
                            - type: object
                              properties:
                                selfSigned:
                                  type: string
                                  minLength: 1
                                  maxLength: 256
                              required:
                                - selfSigned
                              additionalProperties: false
                      required:
                        - listen
                        - certificate
                      additionalProperties: false
                    - type: "null"
              required:
                - name
                - settings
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
                    type: object
                    required:
                      - port
                    properties:
                      port:
                        anyOf:
                          - type: number
                          - type: "null"
        4XX:
          $ref: "#/components/responses/Failed"
  /checkPages:
    post:
      operationId: checkPages
      summary: Returns a check for each class whose pages the daemon is to serve
      description: Returns a check for each class whose pages the daemon is to serve.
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
                    type: object
                    required:
                      - checks
                    properties:
                      checks:
                        type: array
                        items:
                          $ref: "#/components/schemas/Check"
        4XX:
          $ref: "#/components/responses/Failed"
  /exit:
    post:
      operationId: exit
      summary: Returns the exit through which this host reaches the Internet
      description: Returns the exit through which this host reaches the Internet.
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
                    type: object
                    required:
                      - use
                    properties:
                      use:
                        anyOf:
                          - $ref: "#/components/schemas/ExitUse"
                          - type: "null"
        4XX:
          $ref: "#/components/responses/Failed"
  /useExit:
    post:
      operationId: useExit
      summary: Sends the Internet traffic of this host through the first of these exits that works
      description: "Sends the Internet traffic of this host through the first of these exits that works. Default:
        any exit."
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
                exits:
                  maxItems: 64
                  type: array
                  items:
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /stopExit:
    post:
      operationId: stopExit
      summary: Lets this host reach the Internet directly again
      description: Lets this host reach the Internet directly again.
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /offerExit:
    post:
      operationId: offerExit
      summary: Offers this host as an exit of a network, or withdraws the offer
      description: Offers this host as an exit of a network, or withdraws the offer.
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
                undo:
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /allowExit:
    post:
      operationId: allowExit
      summary: Lists a member as an exit in the record of a network, or removes it from that list
      description: Lists a member as an exit in the record of a network, or removes it from that list.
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
                member:
                  type: string
                  minLength: 1
                  maxLength: 256
                undo:
                  type: boolean
              required:
                - name
                - member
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
                        $ref: "#/components/schemas/Progress"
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
                        $ref: "#/components/schemas/Progress"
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
      summary: Offers a vLAN to the owner of another host, or withdraws the offer and detaches the machines and
        hosts that used it
      description: Offers a vLAN to the owner of another host, or withdraws the offer and detaches the machines and
        hosts that used it. If that host asks to join the private network, this approves or refuses its
        request.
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
                        $ref: "#/components/schemas/Progress"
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
                purge:
                  type: boolean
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /answerRole:
    post:
      operationId: answerRole
      summary: Accepts the role of this host in a VIOLIN, or gives it up
      description: Accepts the role of this host in a VIOLIN, or gives it up.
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
                accepts:
                  type: boolean
              required:
                - name
                - accepts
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
                        $ref: "#/components/schemas/Progress"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /ownership:
    post:
      operationId: ownership
      summary: Returns whose VIOLIN a name means, without asking another host
      description: Returns whose VIOLIN a name means, without asking another host. With `isNetwork`, a joined
        network comes first.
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
                isNetwork:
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
                    $ref: "#/components/schemas/Ownership"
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
                    type: array
                    items:
                      $ref: "#/components/schemas/RoleRow"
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
                    type: object
                    required:
                      - from
                    properties:
                      from:
                        type: array
                        items:
                          type: string
        4XX:
          $ref: "#/components/responses/Failed"
  /power:
    post:
      operationId: power
      summary: Stops or starts a machine, or several at once, and waits for them
      description: Stops or starts a machine, or several at once, and waits for them. A stopped machine keeps its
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
                filesOf:
                  $ref: "#/components/schemas/Topology"
                reset:
                  type: boolean
                trash:
                  type: boolean
                report:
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
                    type: object
                    required:
                      - version
                    properties:
                      version:
                        type: number
                      warnings:
                        description: "Problems of the started machines, such as lost files; absent: none."
                        type: array
                        items:
                          type: string
        4XX:
          $ref: "#/components/responses/Failed"
  /machineFault:
    post:
      operationId: machineFault
      summary: Gives one or more machines the same fault at once, or ends it
      description: Gives one or more machines the same fault at once, or ends it. Needs the role operator. Returns
        the faults of each machine once the change has taken effect; `faults` are those of the first one.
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
                action:
                  type: string
                  enum:
                    - pause
                    - kill
                    - crash
                    - resume
                    - clock
                    - disk
                offsetS:
                  type: number
                  minimum: -315360000
                  maximum: 315360000
                disk:
                  type: object
                  properties:
                    mode:
                      type: string
                      enum:
                        - slow
                        - stalled
                        - failing
                        - full
                    delayMs:
                      type: integer
                      minimum: 1
                      maximum: 60000
                  required:
                    - mode
                  additionalProperties: false
                forMs:
                  type: integer
                  minimum: 1
                  maximum: 604800000
              required:
                - violin
                - entity
                - action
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
                    type: object
                    required:
                      - faults
                      - machines
                    properties:
                      faults:
                        $ref: "#/components/schemas/MachineFaults"
                      machines:
                        type: array
                        items:
                          type: object
                          required:
                            - name
                            - faults
                          properties:
                            name:
                              type: string
                            faults:
                              $ref: "#/components/schemas/MachineFaults"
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
                      maximum: 65536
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
                          maximum: 65536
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
                          maximum: 65536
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
                    type: object
                    required:
                      - version
                      - link
                    properties:
                      version:
                        type: number
                      link:
                        type: object
                        additionalProperties:
                          type: string
        4XX:
          $ref: "#/components/responses/Failed"
  /pathFault:
    post:
      operationId: pathFault
      summary: Adds a partition or a delay, and waits until the hosts of all its machines enforce it
      description: Adds a partition or a delay, and waits until the hosts of all its machines enforce it. Returns it
        with the names of single machines.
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
                fault:
                  type: object
                  properties:
                    from:
                      maxItems: 5000
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 256
                    to:
                      maxItems: 5000
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 256
                    oneWay:
                      type: boolean
                      const: true
                    delay:
                      type: string
                      minLength: 1
                      maxLength: 256
                    jitter:
                      type: string
                      minLength: 1
                      maxLength: 256
                    loss:
                      type: string
                      minLength: 1
                      maxLength: 256
                    rate:
                      type: string
                      minLength: 1
                      maxLength: 256
                    seed:
                      type: integer
                      minimum: 1
                      maximum: 4294967295
                    port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                  required:
                    - from
                    - to
                  additionalProperties: false
                forMs:
                  type: integer
                  minimum: 1
                  maximum: 604800000
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
                - fault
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
                    type: object
                    required:
                      - version
                      - fault
                    properties:
                      version:
                        type: number
                      fault:
                        $ref: "#/components/schemas/PathRule"
        4XX:
          $ref: "#/components/responses/Failed"
  /heal:
    post:
      operationId: heal
      summary: Ends the faults with these `ids`, or all
      description: Ends the faults with these `ids`, or all. It ignores the id of a fault that has ended.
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
                ids:
                  type: array
                  items:
                    type: string
                    maxLength: 256
                timeoutMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              required:
                - violin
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
                    type: object
                    required:
                      - version
                    properties:
                      version:
                        type: number
        4XX:
          $ref: "#/components/responses/Failed"
  /drain:
    post:
      operationId: drain
      summary: Moves all machines to other hosts and accepts no new ones; `off` accepts machines again
      description: Moves all machines to other hosts and accepts no new ones; `off` accepts machines again.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                off:
                  type: boolean
                discard:
                  type: boolean
                  const: true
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
                        $ref: "#/components/schemas/Progress"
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
                        $ref: "#/components/schemas/EventRow"
                  - type: object
                    required:
                      - ok
                    properties:
                      ok:
                        type: object
                  - $ref: "#/components/schemas/Error"
        4XX:
          $ref: "#/components/responses/Failed"
  /logs:
    post:
      operationId: logs
      summary: Returns the stored output of machines from all their hosts, sorted by time
      description: Returns the stored output of machines from all their hosts, sorted by time. Needs the right to
        enter them. The first row can be empty. With `follow`, later lines arrive in the order of each host,
        until the VIOLIN is deleted.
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
                machine:
                  type: string
                  minLength: 1
                  maxLength: 256
                tail:
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                follow:
                  type: boolean
              required:
                - violin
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
                        $ref: "#/components/schemas/LogLines"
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
      summary: Moves all machines to other hosts, then leaves the mesh; `stop` stops machines that cannot move
      description: Moves all machines to other hosts, then leaves the mesh; `stop` stops machines that cannot move.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                stop:
                  type: boolean
                trash:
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
                        $ref: "#/components/schemas/Progress"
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
                    $ref: "#/components/schemas/Trace"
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
                    $ref: "#/components/schemas/CheckReport"
        4XX:
          $ref: "#/components/responses/Failed"
  /whereabouts:
    post:
      operationId: captureHosts
      summary: Returns the hosts that run the machines to capture
      description: Returns the hosts that run the machines to capture. Returns them again whenever they may have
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
                        $ref: "#/components/schemas/CaptureHostsRow"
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
                - trash-full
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
              cost:
                type: integer
                minimum: 1
                maximum: 65535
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
                  - qemu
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
              isMemoryStated:
                type: boolean
                const: true
              formerName:
                type: string
                minLength: 1
                maxLength: 256
              hasOnlyRoot:
                type: boolean
                const: true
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
              natKind:
                type: string
                enum:
                  - home
                  - symmetric
                  - full-cone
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
              alias:
                type: string
                minLength: 1
                maxLength: 256
              aliases:
                maxItems: 64
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              waitSeconds:
                type: integer
                minimum: 1
                maximum: 3600
              writeback:
                type: string
                enum:
                  - linux
              dependsOn:
                type: object
                propertyNames:
                  type: string
                additionalProperties:
                  type: string
                  enum:
                    - started
                    - healthy
                    - completed
                    - checked
                    - ended
              users:
                type: boolean
                const: true
              usr:
                type: string
                enum:
                  - host
              firmware:
                type: string
                enum:
                  - uefi
              disk:
                type: string
                enum:
                  - ide
              seed:
                type: string
                enum:
                  - none
              nicModel:
                type: string
                enum:
                  - e1000
              cpus:
                type: integer
                minimum: 2
                maximum: 64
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
                          maximum: 65536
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
                              maximum: 65536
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
                              maximum: 65536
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
                          maximum: 2097152000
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
                                maximum: 2097152000
                            required:
                              - hash
                              - bytes
                            additionalProperties: false
                        required:
                          - path
                          - mode
                          - data
                        additionalProperties: false
                    archive:
                      type: object
                      properties:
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
                              maximum: 2097152000
                          required:
                            - hash
                            - bytes
                          additionalProperties: false
                        entries:
                          type: integer
                          minimum: 0
                          maximum: 500000
                        exclude:
                          maxItems: 256
                          type: array
                          items:
                            type: string
                            maxLength: 4096
                      required:
                        - data
                        - entries
                      additionalProperties: false
                  required:
                    - path
                    - source
                    - files
                  additionalProperties: false
              keep:
                enum:
                  - true
                  - until-change
              volumes:
                minItems: 1
                maxItems: 64
                type: array
                items:
                  type: object
                  properties:
                    path:
                      type: string
                      maxLength: 4096
                    name:
                      type: string
                    mirror:
                      type: string
                  required:
                    - path
                  additionalProperties: false
              binds:
                minItems: 1
                maxItems: 64
                type: array
                items:
                  type: object
                  properties:
                    path:
                      type: string
                      maxLength: 4096
                    folder:
                      type: string
                  required:
                    - path
                    - folder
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
                              maximum: 2097152000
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
                  workdir:
                    type: string
                    minLength: 1
                    maxLength: 256
                  hostname:
                    type: string
                    minLength: 1
                    maxLength: 256
                  volumes:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  tmpfs:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  readOnly:
                    maxItems: 256
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  permissions:
                    type: object
                    propertyNames:
                      type: string
                    additionalProperties:
                      type: object
                      properties:
                        owner:
                          type: string
                          minLength: 1
                          maxLength: 256
                        mode:
                          type: string
                          minLength: 1
                          maxLength: 256
                      additionalProperties: false
                  ready:
                    type: string
                    minLength: 1
                    maxLength: 4096
                  readyLimitSeconds:
                    type: integer
                    minimum: 1
                    maximum: 3600
                  afterReady:
                    maxItems: 256
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 4096
                  respawn:
                    type: string
                    enum:
                      - always
                      - on-failure
                      - never
                  plainImage:
                    type: boolean
                    const: true
                  services:
                    type: string
                    enum:
                      - none
                  boot:
                    type: string
                    enum:
                      - init
                      - program
                  service:
                    type: object
                    properties:
                      healthcheck:
                        type: object
                        properties:
                          test:
                            maxItems: 256
                            type: array
                            items:
                              type: string
                              maxLength: 32768
                          interval:
                            type: string
                            minLength: 1
                            maxLength: 256
                          timeout:
                            type: string
                            minLength: 1
                            maxLength: 256
                          startPeriod:
                            type: string
                            minLength: 1
                            maxLength: 256
                          startInterval:
                            type: string
                            minLength: 1
                            maxLength: 256
                          retries:
                            type: integer
                            minimum: 1
                            maximum: 2147483648
                        additionalProperties: false
                      stopSignal:
                        type: string
                        minLength: 1
                        maxLength: 256
                      stopGrace:
                        type: string
                        minLength: 1
                        maxLength: 256
                      maxRestarts:
                        type: integer
                        minimum: 1
                        maximum: 2147483648
                      ulimits:
                        type: object
                        propertyNames:
                          type: string
                        additionalProperties:
                          type: string
                          minLength: 1
                          maxLength: 256
                      sysctls:
                        type: object
                        propertyNames:
                          type: string
                        additionalProperties:
                          type: string
                          minLength: 1
                          maxLength: 256
                      hosts:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 512
                      groups:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 256
                      capDrop:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 256
                      capAdd:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 256
                      env:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 32768
                      tty:
                        type: boolean
                        const: true
                      dns:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 256
                      dnsSearch:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 256
                      dnsOptions:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 256
                      localAliases:
                        maxItems: 256
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 512
                      oneOff:
                        type: boolean
                        const: true
                    additionalProperties: false
                additionalProperties: false
              click:
                type: string
                minLength: 1
                maxLength: 256
              optional:
                type: boolean
                const: true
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
                  toInternet:
                    type: boolean
                    const: true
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
        grantsBinds:
          type: boolean
          const: true
        hasOwnVolumes:
          type: boolean
          const: true
        untouched:
          maxItems: 5000
          type: array
          items:
            type: string
            minLength: 1
            maxLength: 256
        removed:
          maxItems: 5000
          type: array
          items:
            type: string
            minLength: 1
            maxLength: 256
        recreated:
          maxItems: 5000
          type: array
          items:
            type: string
            minLength: 1
            maxLength: 256
        hidesValues:
          type: boolean
          const: true
        labFolder:
          type: string
          minLength: 1
          maxLength: 4096
        ownLab:
          type: object
          properties:
            folder:
              type: string
            sources:
              type: array
              items:
                type: string
          required:
            - folder
            - sources
          additionalProperties: false
        ownMirrors:
          type: object
          properties:
            stateFolder:
              type: string
            volumes:
              type: array
              items:
                type: string
          required:
            - stateFolder
            - volumes
          additionalProperties: false
        checks:
          $ref: "#/components/schemas/Checks"
        chosenHosts:
          maxItems: 10000
          type: array
          items:
            type: string
            minLength: 1
            maxLength: 256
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
        inputs:
          type: object
          properties:
            reader:
              type: string
              maxLength: 256
            machines:
              maxItems: 5000
              type: array
              items:
                type: object
                properties:
                  name:
                    type: string
                    minLength: 1
                    maxLength: 256
                  own:
                    type: string
                    pattern: ^[0-9a-f]{64}$
                  common:
                    type: string
                    pattern: ^[0-9a-f]{64}$
                required:
                  - name
                  - own
                  - common
                additionalProperties: false
          required:
            - reader
            - machines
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
        access:
          type: object
          properties:
            default:
              type: string
              enum:
                - allow
            groups:
              type: object
              propertyNames:
                type: string
              additionalProperties:
                maxItems: 2000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
            sites:
              type: object
              propertyNames:
                type: string
              additionalProperties:
                maxItems: 64
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
            routes:
              type: object
              propertyNames:
                type: string
              additionalProperties:
                maxItems: 64
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
            rules:
              maxItems: 1000
              type: array
              items:
                type: object
                properties:
                  from:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  to:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  ports:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  action:
                    type: string
                    enum:
                      - deny
                required:
                  - from
                  - to
                additionalProperties: false
            tests:
              maxItems: 1000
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
                  allow:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                  deny:
                    maxItems: 64
                    type: array
                    items:
                      type: string
                      minLength: 1
                      maxLength: 256
                required:
                  - from
                  - to
                additionalProperties: false
            vswitch:
              maxItems: 64
              type: array
              items:
                type: string
                minLength: 1
                maxLength: 256
            keys:
              type: object
              propertyNames:
                type: string
              additionalProperties:
                type: string
                minLength: 1
                maxLength: 256
          additionalProperties: false
        dns:
          type: object
          properties:
            records:
              type: object
              propertyNames:
                type: string
              additionalProperties:
                maxItems: 4
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
            servers:
              type: object
              propertyNames:
                type: string
              additionalProperties:
                maxItems: 4
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
            keys:
              type: object
              propertyNames:
                type: string
              additionalProperties:
                type: string
                minLength: 1
                maxLength: 256
          additionalProperties: false
        delays:
          maxItems: 256
          type: array
          items:
            type: object
            properties:
              from:
                maxItems: 5000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              to:
                maxItems: 5000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              oneWay:
                type: boolean
                const: true
              delay:
                type: string
                minLength: 1
                maxLength: 256
              jitter:
                type: string
                minLength: 1
                maxLength: 256
              loss:
                type: string
                minLength: 1
                maxLength: 256
              rate:
                type: string
                minLength: 1
                maxLength: 256
              seed:
                type: integer
                minimum: 1
                maximum: 4294967295
              port:
                type: integer
                minimum: 1
                maximum: 65535
              endsAt:
                type: integer
                minimum: 0
                maximum: 9007199254740991
              anyMac:
                type: boolean
                const: true
            required:
              - from
              - to
              - delay
            additionalProperties: false
        faults:
          maxItems: 256
          type: array
          items:
            type: object
            properties:
              from:
                maxItems: 5000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              to:
                maxItems: 5000
                type: array
                items:
                  type: string
                  minLength: 1
                  maxLength: 256
              oneWay:
                type: boolean
                const: true
              delay:
                type: string
                minLength: 1
                maxLength: 256
              jitter:
                type: string
                minLength: 1
                maxLength: 256
              loss:
                type: string
                minLength: 1
                maxLength: 256
              rate:
                type: string
                minLength: 1
                maxLength: 256
              seed:
                type: integer
                minimum: 1
                maximum: 4294967295
              port:
                type: integer
                minimum: 1
                maximum: 65535
              endsAt:
                type: integer
                minimum: 0
                maximum: 9007199254740991
              anyMac:
                type: boolean
                const: true
            required:
              - from
              - to
            additionalProperties: false
        counts:
          type: object
          propertyNames:
            type: string
          additionalProperties:
            type: integer
            minimum: 1
            maximum: 5000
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
    About:
      type: object
      required:
        - id
        - name
        - mesh
        - version
        - pid
        - listen
      properties:
        id:
          type: string
        name:
          type: string
        mesh:
          type: string
        version:
          type: string
        pid:
          type: number
        listen:
          type: array
          items:
            type: string
        isRevoked:
          description: "Absent: this host is not revoked."
          const: true
        lendsByDefault:
          description: Every member can run machines here, and the operator has not chosen that.
          const: true
    AccessExplanation:
      type: object
      required:
        - name
        - from
        - to
        - port
        - allowed
        - rule
        - reason
      properties:
        name:
          description: "Default: the only private network of this host."
          type: string
        from:
          description: Name or address of a member or a device.
          type: string
        to:
          description: As `from`; also `internet`, or an address behind a router or an exit.
          type: string
        port:
          description: Such as `22`, `53/udp` or `icmp`.
          type: string
        allowed:
          type: boolean
        rule:
          description: "Number of the deciding rule, from 1; null: no rule of the owner decides."
          anyOf:
            - type: number
            - type: "null"
        reason:
          description: The rule in one line, or the reason why none decides.
          type: string
    AdminRow:
      type: object
      required:
        - id
        - name
        - state
        - self
      properties:
        id:
          type: string
        name:
          type: string
        state:
          description: "`frames-only`: its frames pass, but the daemons have no connection. `displaced`: another host
            has taken the invite slot of this host. `revoked` and `displaced` occur only for this host itself,
            which then does not know the states of other hosts."
          enum:
            - alive
            - dead
            - displaced
            - frames-only
            - left
            - revoked
            - suspect
            - unknown
        self:
          type: boolean
    AttachRow:
      description: Rows of `attach`; the stream ends when the host is detached.
      anyOf:
        - $ref: "#/components/schemas/AttachedRow"
        - type: object
          required:
            - kind
            - plan
          properties:
            kind:
              const: plan
            plan:
              $ref: "#/components/schemas/Plan"
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: step
            text:
              type: string
            running:
              type: string
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: waiting
            text:
              type: string
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: warning
            text:
              type: string
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: done
            text:
              type: string
    AttachedRow:
      description: This host on a vLAN.
      type: object
      required:
        - kind
        - violin
        - lan
        - entity
        - device
        - ips
      properties:
        kind:
          const: attached
        violin:
          type: string
        lan:
          type: string
        entity:
          description: Name of this host inside the VIOLIN.
          type: string
        device:
          description: Network interface on this host.
          type: string
        ips:
          type: array
          items:
            type: string
    CaptureHostsRow:
      description: The hosts that currently run the requested machines.
      type: object
      required:
        - hosts
      properties:
        hosts:
          type: array
          items:
            type: object
            required:
              - id
              - name
            properties:
              id:
                type: string
              name:
                type: string
    ChangeEvent:
      description: A change of a VIOLIN. It is derived from the answers of all its hosts, so it is reported once.
      type: object
      required:
        - kind
        - from
        - to
      properties:
        kind:
          description: "Names what changed. `vswitch`: the host of the active vSwitch of `lan`. `entity`: the state of
            `entity`. `move`: the host of `entity`. `link`: the impairments of `nic`. `fault`: a partition or
            delay begins (`to`) or ends (`from`). `host`: whether `host` answers. `version`, `state`: the
            version or state of the whole VIOLIN."
          enum:
            - entity
            - fault
            - host
            - link
            - move
            - state
            - version
            - vswitch
        lan:
          type: string
        entity:
          type: string
        nic:
          type: string
        host:
          type: string
        from:
          description: "Null: none, or unknown."
          anyOf:
            - type: string
            - type: "null"
        to:
          anyOf:
            - type: string
            - type: "null"
        term:
          type: number
        reason:
          type: string
    Check:
      type: object
      required:
        - name
        - ok
        - detail
        - remedy
      properties:
        name:
          type: string
        ok:
          description: "False: the host does not work as it should, and `doctor` exits with 1."
          type: boolean
        limited:
          description: The host works, but without this feature, or the feature was not tried.
          const: true
        forMeshes:
          description: Its remedy matters only once the mesh has a second host.
          const: true
        code:
          description: "The problem that it has found; absent: `violin status` does not list it."
          enum:
            - apparmor-profile-missing
            - backup-uplink
            - class-pages-down
            - clock-wrong
            - daemon-absent
            - daemon-other-release
            - exit-blocked
            - exit-without-dns
            - fault-active
            - firewall-drops
            - firewall-unchecked
            - forwarding-disabled
            - guest-system-missing
            - host-disk-full
            - host-disk-unwritable
            - host-displaced
            - host-draining
            - host-revoked
            - host-unjailed
            - identity-damaged
            - jails-unavailable
            - join-requested
            - join-waiting
            - lab-edits-rejected
            - lab-machine-waiting
            - lab-mirror-behind
            - lab-not-synced
            - lending-unchosen
            - machine-disk-full
            - members-frames-only
            - members-lost
            - members-not-started
            - members-too-old
            - members-unjailed
            - membership-ending
            - mesh-port-unusable
            - neighbour-table-full
            - network-degraded
            - network-detached
            - network-key-mismatch
            - network-without-vswitch
            - no-identity
            - path-narrow
            - paths-degraded
            - program-failed
            - program-looping
            - program-restarted
            - program-unhealthy
            - root-key-damaged
            - route-hides-gateway
            - router-silent
            - secrets-exposed
            - settings-invalid
            - shared-folder-separated
            - too-few-admins
            - violin-degraded
            - violin-previous-release
            - violin-warning
        detail:
          description: "One line: what is wrong."
          type: string
        remedy:
          description: "One line: what to do. Empty if there is nothing to do."
          type: string
    CheckReport:
      description: "`violin check` prints this with `--json`, so its fields must stay."
      type: object
      required:
        - violin
        - passed
        - points
        - maxPoints
        - results
      properties:
        violin:
          type: string
        passed:
          description: Whether all checks have passed.
          type: boolean
        points:
          type: number
        maxPoints:
          type: number
        results:
          description: In the order of the checks.
          type: array
          items:
            $ref: "#/components/schemas/CheckResult"
    CheckResult:
      type: object
      required:
        - name
        - status
        - points
        - maxPoints
        - hint
        - detail
        - attempts
        - durationMs
      properties:
        name:
          type: string
        status:
          description: An `unreachable` check is skipped unless all checks of other kinds have passed.
          enum:
            - failed
            - passed
            - skipped
        points:
          type: number
        maxPoints:
          type: number
        hint:
          description: "Null: the check has passed, or has no hint."
          anyOf:
            - type: string
            - type: "null"
        detail:
          description: "What the last attempt observed: one short line without control characters. It can quote output
            of a guest."
          type: string
        attempts:
          type: number
        durationMs:
          type: number
    CheckpointRow:
      description: A checkpoint of a VIOLIN.
      type: object
      required:
        - name
        - at
        - bytes
        - hosts
        - machines
      properties:
        name:
          type: string
        at:
          description: ISO 8601.
          type: string
        bytes:
          description: Its size on all hosts together.
          type: number
        hosts:
          type: array
          items:
            type: string
        machines:
          description: The machines whose files or memory it has.
          type: array
          items:
            type: string
    Connection:
      type: object
      required:
        - peer
        - relay
        - rttMs
      properties:
        peer:
          description: Id of the member at the other end.
          type: string
        relay:
          description: "Id of the member that relays the connection; null: none does."
          anyOf:
            - type: string
            - type: "null"
        rttMs:
          description: "Round trip of the last ping; null: there was none yet."
          anyOf:
            - type: number
            - type: "null"
    CreatedInvite:
      type: object
      required:
        - token
        - expiresAt
      properties:
        token:
          type: string
        expiresAt:
          type: string
        otherOpenNetworks:
          description: "For an invite to a private network: the other ones that admit every member, as NAME@OWNER."
          type: array
          items:
            type: string
    DeviceRow:
      type: object
      required:
        - name
        - lan
        - addresses
        - publicKey
        - exit
        - portals
      properties:
        name:
          type: string
        lan:
          type: string
        addresses:
          type: array
          items:
            type: string
        publicKey:
          type: string
        exit:
          description: "The name of its exit, or `any`; null: it uses none."
          anyOf:
            - type: string
            - type: "null"
        portals:
          type: array
          items:
            type: object
            required:
              - name
              - problem
              - hasPort
              - handshakeAgoMs
            properties:
              name:
                type: string
              problem:
                description: "Why the device cannot enter there; null: it can."
                anyOf:
                  - type: string
                  - type: "null"
              hasPort:
                description: Whether the device has its port there.
                type: boolean
              handshakeAgoMs:
                description: "Time since the last handshake; null: there was none since the portal started."
                anyOf:
                  - type: number
                  - type: "null"
    DeviceSettings:
      description: The WireGuard settings of a device, apart from its private key.
      type: object
      required:
        - kind
        - violin
        - name
        - publicKey
        - addresses
        - dns
        - mtu
        - allowedIps
        - portals
      properties:
        kind:
          const: device
        violin:
          type: string
        name:
          type: string
        publicKey:
          type: string
        addresses:
          description: With prefix lengths.
          type: array
          items:
            type: string
        dns:
          description: The name server, then the search domain.
          type: array
          items:
            type: string
        mtu:
          description: "Null: the default of WireGuard fits."
          anyOf:
            - type: number
            - type: "null"
        allowedIps:
          type: array
          items:
            type: string
        portals:
          description: The device uses one of them at a time.
          type: array
          items:
            type: object
            required:
              - name
              - publicKey
              - endpoint
            properties:
              name:
                type: string
              publicKey:
                type: string
              endpoint:
                type: string
    Diagnoses:
      description: The sentences of a result, each as its detail and its remedy, under the names of their fields.
      type: object
      properties:
        trouble:
          $ref: "#/components/schemas/Diagnosis"
        failures:
          type: array
          items:
            $ref: "#/components/schemas/Problem"
        routeWarnings:
          type: array
          items:
            $ref: "#/components/schemas/Diagnosis"
        restrictions:
          type: array
          items:
            $ref: "#/components/schemas/Diagnosis"
        behind:
          type: array
          items:
            $ref: "#/components/schemas/Diagnosis"
        warnings:
          type: array
          items:
            $ref: "#/components/schemas/Diagnosis"
        warning:
          $ref: "#/components/schemas/Diagnosis"
    Diagnosis:
      type: object
      required:
        - detail
        - remedy
      properties:
        detail:
          description: "One line: what is wrong."
          type: string
        remedy:
          description: "One line: what to do. Empty if there is nothing to do."
          type: string
    Direction:
      enum:
        - reply
        - request
    DiskFault:
      type: object
      required:
        - mode
      properties:
        mode:
          enum:
            - failing
            - full
            - slow
            - stalled
        delayMs:
          description: "Only for `slow`: the delay of each request."
          type: number
    DriverName:
      description: "`tap`: no machine, but a network device of the host itself or of its jetway."
      enum:
        - netns
        - qemu
        - tap
        - uml
    DroppedFrames:
      type: object
      required:
        - reason
        - frames
      properties:
        reason:
          description: One of the reasons in docs/reference/drops.md.
          type: string
        frames:
          type: number
    EntityConfig:
      description: "Configuration of the services of a machine: generated files, or its own."
      type: object
      required:
        - entity
        - files
        - start
      properties:
        entity:
          type: string
        files:
          type: array
          items:
            type: object
            required:
              - path
              - text
            properties:
              path:
                type: string
              text:
                type: string
        start:
          description: "Script that starts the services; empty: none."
          type: string
        routes:
          description: "Those that the topology sets; absent: none."
          type: array
          items:
            type: object
            required:
              - to
              - via
            properties:
              to:
                type: string
              via:
                type: string
    EventRow:
      type: object
      required:
        - at
        - kind
        - violin
        - text
      properties:
        at:
          description: ISO 8601.
          type: string
        kind:
          type: string
        violin:
          anyOf:
            - type: string
            - type: "null"
        text:
          type: string
        host:
          description: "Host of the event; absent: the host of this daemon."
          type: string
    ExitRow:
      description: An exit of a private network.
      type: object
      required:
        - name
        - self
        - problem
      properties:
        name:
          description: Name of the member.
          type: string
        self:
          type: boolean
        problem:
          description: "Why it carries no traffic of this host, or as this host none of others; null: it works."
          anyOf:
            - type: string
            - type: "null"
    ExitUse:
      description: The use of an exit by this host.
      type: object
      required:
        - network
        - through
        - blocked
      properties:
        network:
          description: Name of the private network.
          type: string
        through:
          description: "The member that carries the traffic; null: traffic to the Internet is blocked."
          anyOf:
            - type: string
            - type: "null"
        blocked:
          description: "Why traffic is blocked; null: it passes."
          anyOf:
            - type: string
            - type: "null"
    Finding:
      type: object
      required:
        - name
        - ok
        - detail
        - remedy
      properties:
        name:
          type: string
        ok:
          type: boolean
        detail:
          description: "One line: what is wrong."
          type: string
        remedy:
          description: "One line: what to do. Empty if there is nothing to do."
          type: string
    FramePing:
      description: The test of a path with a frame from `from` on this host to `to`. Each is a machine or a door.
      anyOf:
        - type: object
          required:
            - result
            - lan
            - from
            - to
            - rttMs
          properties:
            result:
              const: passed
            lan:
              type: string
            from:
              type: string
            to:
              type: string
            rttMs:
              type: number
        - type: object
          required:
            - result
            - lan
            - from
            - to
            - step
            - reason
            - remedy
          properties:
            result:
              const: failed
            lan:
              type: string
            from:
              type: string
            to:
              type: string
            step:
              description: The first step that failed.
              enum:
                - access-rule
                - other-port
                - own-port
                - path
                - vswitch
            reason:
              type: string
            remedy:
              type: string
        - type: object
          required:
            - result
            - reason
          properties:
            result:
              const: untested
            reason:
              type: string
    HostConnections:
      type: object
      required:
        - host
        - connections
      properties:
        host:
          description: Id of the member that reports them.
          type: string
        connections:
          type: array
          items:
            $ref: "#/components/schemas/Connection"
    HostPing:
      type: object
      required:
        - id
        - name
        - path
        - via
        - rttMs
        - reason
        - frames
      properties:
        id:
          type: string
        name:
          type: string
        path:
          description: The connection of the two daemons. Frames can pass without one.
          enum:
            - direct
            - none
            - relayed
        via:
          description: Name of the relaying member.
          anyOf:
            - type: string
            - type: "null"
        rttMs:
          anyOf:
            - type: number
            - type: "null"
        reason:
          description: Why there is no connection.
          anyOf:
            - type: string
            - type: "null"
        frames:
          description: Paths of the frames of each VIOLIN that runs on both hosts.
          type: array
          items:
            type: object
            required:
              - path
              - via
              - rttMs
              - datagramBytes
              - violin
              - ping
            properties:
              vswitch:
                description: "The third host whose vSwitch the frames pass. The path then leads to that host. Null: they pass
                  none."
                anyOf:
                  - type: string
                  - type: "null"
              shortcuts:
                description: The vLANs whose unicast frames bypass the vSwitch on this path now.
                type: array
                items:
                  type: string
              path:
                description: "`relayed`: by another member; `tunnelled`: over TCP, by the daemons; `none`: no frame passes."
                enum:
                  - direct
                  - none
                  - relayed
                  - tunnelled
              via:
                description: Name of the relaying member.
                anyOf:
                  - type: string
                  - type: "null"
              rttMs:
                anyOf:
                  - type: number
                  - type: "null"
              datagramBytes:
                description: Longest datagram that the path carries.
                anyOf:
                  - type: number
                  - type: "null"
              jitterMs:
                description: "Deviation of the round trip; null or absent: unknown."
                anyOf:
                  - type: number
                  - type: "null"
              loss:
                description: "Share of lost datagrams in the worse direction; null or absent: too few were sent."
                anyOf:
                  - type: number
                  - type: "null"
              probes:
                description: "The latest probes of both hosts; absent: unknown."
                $ref: "#/components/schemas/ProbeSummary"
              onBackupUplink:
                description: "The hosts whose frames leave through a further uplink on this path; absent: none."
                type: array
                items:
                  type: string
              rate:
                description: "Measured rate in bits per second, of the slower direction; null or absent: unknown."
                anyOf:
                  - type: number
                  - type: "null"
              violin:
                type: string
              ping:
                $ref: "#/components/schemas/FramePing"
    HostRow:
      type: object
      required:
        - id
        - name
        - state
        - self
        - rttMs
        - via
        - load
        - memoryMiB
        - entities
        - version
        - architecture
        - acceleration
        - hasUsers
        - draining
        - clockAheadMs
        - role
        - hasBackup
        - isAbsent
        - membershipEndsAt
      properties:
        id:
          type: string
        name:
          type: string
        state:
          description: "`frames-only`: its frames pass, but the daemons have no connection. `displaced`: another host
            has taken the invite slot of this host. `revoked` and `displaced` occur only for this host itself,
            which then does not know the states of other hosts."
          enum:
            - alive
            - dead
            - displaced
            - frames-only
            - left
            - revoked
            - suspect
            - unknown
        hasNotStarted:
          description: It has joined, but its daemon has never reached the mesh. Its state is `unknown`.
          const: true
        self:
          type: boolean
        rttMs:
          anyOf:
            - type: number
            - type: "null"
        via:
          description: "Name of the member that relays the connection to this host; null: the connection is direct, or
            there is none."
          anyOf:
            - type: string
            - type: "null"
        addresses:
          description: "IP addresses or DNS names: that of the direct connection first, then the announced ones."
          type: array
          items:
            type: string
        lastSeenAt:
          description: "ISO 8601: when this daemon last received anything from the host. Absent: not since the daemon's
            start."
          type: string
        load:
          anyOf:
            - type: number
            - type: "null"
        memoryMiB:
          anyOf:
            - type: number
            - type: "null"
        entities:
          anyOf:
            - type: number
            - type: "null"
        version:
          anyOf:
            - type: string
            - type: "null"
        architecture:
          description: "Such as `amd64`; null: its release does not say."
          anyOf:
            - type: string
            - type: "null"
        acceleration:
          description: "How it runs `qemu` machines: with KVM, or emulated; null: it has no QEMU."
          anyOf:
            - enum:
                - kvm
                - tcg
            - type: "null"
        hasUsers:
          description: It can run `netns` machines with `users:` for the host that answers.
          type: boolean
        hasOnlyOwnNetns:
          description: It runs `netns` machines only in VIOLINs of which it is the only owner.
          const: true
        cannotKeep:
          description: The drivers whose machines cannot have `keep:` there. Only the host that answers has this field.
          type: array
          items:
            type: string
        draining:
          description: The host accepts no new machines and moves its own to other hosts (`violin drain`).
          type: boolean
        clockAheadMs:
          description: Offset of the host's clock from the clocks of its neighbours; in whole minutes if the host itself
            published the offset.
          type: number
        role:
          enum:
            - admin
            - member
        hasBackup:
          description: Whether the host has written a recovery file.
          type: boolean
        withoutJail:
          description: Present if the host runs machines without a jail.
          const: true
        isTooOld:
          description: Present if its daemon, or a VIOLIN that runs there, has a release that does not work with this one.
          const: true
        isAbsent:
          description: Whether the host has been off for over 30 days.
          type: boolean
        membershipEndsAt:
          description: ISO 8601; a date in 2106 for a permanent membership.
          anyOf:
            - type: string
            - type: "null"
    ImageRow:
      description: An image on this host, or one that it is downloading.
      type: object
      required:
        - hash
        - names
        - bytes
        - files
        - usedBy
        - reason
      properties:
        hash:
          type: string
        names:
          description: Names of the image on this host.
          type: array
          items:
            type: string
        bytes:
          description: "Size of its files; null: not downloaded yet."
          anyOf:
            - type: number
            - type: "null"
        files:
          anyOf:
            - type: number
            - type: "null"
        disk:
          description: "Format of a disk image; absent: a tree of files."
          enum:
            - qcow2
            - raw
        usedBy:
          description: VIOLINs known to this host with machines that use the image.
          type: array
          items:
            type: string
        reason:
          description: "Why the image is incomplete; empty: the image is complete."
          type: string
    InstalledRoute:
      description: A route of this host into a private network.
      type: object
      required:
        - to
        - via
      properties:
        to:
          type: string
        via:
          description: "Null: it is a subnet of the network itself."
          anyOf:
            - type: string
            - type: "null"
    InviteRow:
      description: An invite of this host with which further hosts can join.
      type: object
      required:
        - id
        - role
        - uses
        - used
        - expiresAt
      properties:
        id:
          description: Public key of the invite. The daemon does not store the token.
          type: string
        role:
          description: "Null: an earlier release created the invite, and only its token can cancel it."
          anyOf:
            - enum:
                - admin
                - member
            - type: "null"
        uses:
          type: number
        used:
          type: number
        expiresAt:
          type: string
    JoinRequestRow:
      description: A host that asks to join a private network.
      type: object
      required:
        - name
        - id
        - lan
        - expiresAt
      properties:
        name:
          type: string
        id:
          description: The id of the host, which is its public key.
          type: string
        lan:
          description: The vLAN whose offer approves the host.
          type: string
        expiresAt:
          description: ISO 8601.
          type: string
    LeftBehind:
      description: Something that came from a revoked host or key, and outlasts it.
      type: object
      required:
        - violin
        - id
        - kind
        - text
      properties:
        violin:
          description: Name and id of the VIOLIN.
          type: string
        id:
          type: string
        kind:
          enum:
            - device
            - offer
            - role
            - route
            - violin
        text:
          type: string
        remedy:
          description: How to remove it without ending the VIOLIN.
          type: string
    ListRow:
      type: object
      required:
        - name
        - id
        - owner
        - state
        - entities
        - running
        - mine
        - role
        - isPending
      properties:
        name:
          type: string
        id:
          type: string
        owner:
          type: string
        state:
          $ref: "#/components/schemas/ViolinState"
        entities:
          type: number
        running:
          type: number
        mine:
          description: The owner key of this host may change the VIOLIN.
          type: boolean
        role:
          description: "The role of this host; null: none."
          anyOf:
            - enum:
                - operator
                - owner
                - viewer
            - type: "null"
        isPending:
          description: Whether this host has not accepted its role yet.
          type: boolean
        isLab:
          description: This host has applied it from the folder of a lab.
          const: true
        isBlocked:
          description: This host blocks its owner, so its plain name does not find it.
          const: true
    LogLine:
      description: A line that a machine has printed.
      type: object
      required:
        - at
        - machine
        - text
      properties:
        at:
          description: ISO 8601 with microseconds, by the clock of the machine's host.
          type: string
        machine:
          type: string
        text:
          description: Without its line end.
          type: string
    LogLines:
      type: object
      required:
        - lines
      properties:
        lines:
          type: array
          items:
            $ref: "#/components/schemas/LogLine"
    LossyLink:
      type: object
      required:
        - lan
        - hosts
        - loss
      properties:
        lan:
          type: string
        hosts:
          type: array
          prefixItems:
            - type: string
            - type: string
          minItems: 2
          maxItems: 2
        loss:
          description: The share of datagrams that the path loses, in the directions that lose too many.
          type: number
    MachineFaults:
      type: object
      properties:
        program:
          description: The program stays so until `resume`.
          enum:
            - killed
            - paused
        clockOffsetS:
          description: "Seconds by which its clock is ahead of its host's clock; negative: behind."
          type: number
        disk:
          $ref: "#/components/schemas/DiskFault"
        isCrashed:
          description: Its power is cut until `resume`.
          const: true
        endsAt:
          description: When these faults end by themselves, in milliseconds since 1970.
          type: object
          properties:
            clock:
              type: number
            disk:
              type: number
            power:
              type: number
            program:
              type: number
    NetworkMember:
      type: object
      required:
        - name
        - host
        - self
        - address
        - path
        - via
        - rttMs
        - routes
      properties:
        name:
          description: Name inside the network.
          type: string
        host:
          description: Name of the host.
          type: string
        self:
          type: boolean
        address:
          anyOf:
            - type: string
            - type: "null"
        ipv6:
          description: "Its IPv6 address; absent: the network has no IPv6, or the host has disabled it."
          type: string
        path:
          description: "Path of the frames to this member; null: it is this host."
          anyOf:
            - enum:
                - direct
                - none
                - relayed
                - tunnelled
            - type: "null"
        via:
          description: Name of the relaying member.
          anyOf:
            - type: string
            - type: "null"
        vswitch:
          description: "The third member whose vSwitch the frames pass; `path` then leads to it. Null: they pass none."
          anyOf:
            - type: string
            - type: "null"
        rttMs:
          anyOf:
            - type: number
            - type: "null"
        framesOnly:
          description: Its frames pass, but the daemons have no connection.
          const: true
        routes:
          description: Networks at its site to which it routes packets of the other members.
          type: array
          items:
            type: string
    NetworkRow:
      description: A private network, as `violin network list` prints it.
      type: object
      required:
        - name
        - id
        - owner
        - subnet
        - address
        - detached
        - members
        - open
      properties:
        name:
          type: string
        id:
          type: string
        owner:
          type: string
        subnet:
          anyOf:
            - type: string
            - type: "null"
        address:
          description: "Address of this host; null: this host is not a member."
          anyOf:
            - type: string
            - type: "null"
        detached:
          description: "Why this member is not attached, so that its address does not work; null: it is attached, or no
            member."
          anyOf:
            - type: string
            - type: "null"
        trouble:
          description: "Why no broadcast frames pass between this host and the others, with the remedy; absent: its
            vSwitch works."
          type: string
        failures:
          description: "The names, routes, filters and routers that fail for this host, each as `problem; remedy`;
            absent: none."
          type: array
          items:
            type: string
        routeWarnings:
          description: "The accepted routes that hide a way of this host, each as `problem; remedy`; absent: none."
          type: array
          items:
            type: string
        diagnoses:
          $ref: "#/components/schemas/Diagnoses"
        members:
          description: "Number of members; null: unknown, because this host is not a member."
          anyOf:
            - type: number
            - type: "null"
        open:
          description: Whether this host can join by itself.
          type: boolean
        awaitsApproval:
          description: This host has asked to join, and joins by itself when an owner approves.
          const: true
        requests:
          description: "The hosts that wait for the approval of this owner; absent: none."
          type: array
          items:
            $ref: "#/components/schemas/JoinRequestRow"
    NetworkRules:
      type: object
      required:
        - name
        - access
      properties:
        name:
          type: string
        access:
          description: "Null: it has no rules, and everything passes."
          anyOf:
            - type: object
              required:
                - groups
                - rules
                - drops
                - vswitch
                - warnings
              properties:
                groups:
                  type: object
                  additionalProperties:
                    type: array
                    items:
                      type: string
                rules:
                  description: "`frames`: those to this host and its devices that the rule allowed or denied; null: this host
                    has no filter."
                  type: array
                  items:
                    type: object
                    required:
                      - text
                      - allows
                      - frames
                    properties:
                      text:
                        type: string
                      allows:
                        type: boolean
                      frames:
                        anyOf:
                          - type: number
                          - type: "null"
                drops:
                  description: "Frames that this host dropped for other reasons; null: it has no filter."
                  anyOf:
                    - type: object
                      required:
                        - unmatched
                        - forged
                        - unsupported
                      properties:
                        unmatched:
                          type: number
                        forged:
                          type: number
                        unsupported:
                          type: number
                    - type: "null"
                vswitch:
                  description: "The members that may run the vSwitch; null: all."
                  anyOf:
                    - type: array
                      items:
                        type: string
                    - type: "null"
                warnings:
                  type: array
                  items:
                    type: string
                diagnoses:
                  $ref: "#/components/schemas/Diagnoses"
            - type: "null"
    NetworkShow:
      description: A private network with its members.
      type: object
      required:
        - members
        - acceptsRoutes
        - installedRoutes
        - name
        - id
        - owner
        - subnet
        - address
        - detached
        - open
      properties:
        ipv6:
          description: "Its IPv6 prefix; absent: it has none."
          type: string
        members:
          type: array
          items:
            $ref: "#/components/schemas/NetworkMember"
        acceptsRoutes:
          description: Whether this host uses the routes that other members offer.
          type: boolean
        installedRoutes:
          description: The routes that this host has installed, apart from those of exits.
          type: array
          items:
            $ref: "#/components/schemas/InstalledRoute"
        exits:
          description: "Its exits, and this host if it offers to be one; absent: none."
          type: array
          items:
            $ref: "#/components/schemas/ExitRow"
        exitUse:
          description: "Absent: this host uses no exit of this network."
          $ref: "#/components/schemas/ExitUse"
        warnings:
          description: "What threatens it or this host's part in it, each with its remedy; absent: nothing."
          type: array
          items:
            type: string
        name:
          type: string
        id:
          type: string
        owner:
          type: string
        subnet:
          anyOf:
            - type: string
            - type: "null"
        address:
          description: "Address of this host; null: this host is not a member."
          anyOf:
            - type: string
            - type: "null"
        detached:
          description: "Why this member is not attached, so that its address does not work; null: it is attached, or no
            member."
          anyOf:
            - type: string
            - type: "null"
        trouble:
          description: "Why no broadcast frames pass between this host and the others, with the remedy; absent: its
            vSwitch works."
          type: string
        failures:
          description: "The names, routes, filters and routers that fail for this host, each as `problem; remedy`;
            absent: none."
          type: array
          items:
            type: string
        routeWarnings:
          description: "The accepted routes that hide a way of this host, each as `problem; remedy`; absent: none."
          type: array
          items:
            type: string
        diagnoses:
          $ref: "#/components/schemas/Diagnoses"
        open:
          description: Whether this host can join by itself.
          type: boolean
        awaitsApproval:
          description: This host has asked to join, and joins by itself when an owner approves.
          const: true
        requests:
          description: "The hosts that wait for the approval of this owner; absent: none."
          type: array
          items:
            $ref: "#/components/schemas/JoinRequestRow"
    Ownership:
      description: The owner of a VIOLIN, and the role of this host in it.
      type: object
      required:
        - name
        - owner
        - mine
        - role
        - isPending
        - fullName
      properties:
        name:
          type: string
        owner:
          type: string
        mine:
          description: The owner key of this host may change the VIOLIN.
          type: boolean
        role:
          description: "The role of this host; null: none."
          anyOf:
            - enum:
                - operator
                - owner
                - viewer
            - type: "null"
        isPending:
          description: Whether this host has not accepted its role yet.
          type: boolean
        fullName:
          description: NAME@OWNER.
          type: string
    PathLoss:
      description: One direction of the path between two hosts, with the links that use it.
      type: object
      required:
        - from
        - to
        - links
        - received
        - lost
      properties:
        from:
          type: string
        to:
          type: string
        links:
          description: "`statedLoss`: the share of frames that the link itself drops in this direction."
          type: array
          items:
            type: object
            required:
              - lan
              - statedLoss
            properties:
              lan:
                type: string
              statedLoss:
                type: number
        received:
          type: number
        lost:
          type: number
    PathRule:
      description: Without any condition, the rule is a partition.
      type: object
      required:
        - from
        - to
      properties:
        from:
          description: Machines, and vLANs for their vHosts.
          type: array
          items:
            type: string
        to:
          type: array
          items:
            type: string
        oneWay:
          const: true
        delay:
          description: With their units, as in a link.
          type: string
        jitter:
          type: string
        loss:
          type: string
        rate:
          type: string
        seed:
          type: number
        port:
          description: It applies only to TCP, UDP and SCTP from or to this port.
          type: number
        endsAt:
          description: "Milliseconds since 1970; absent: it lasts until it is healed."
          type: number
        anyMac:
          description: All hosts can tell the port that sent a frame, so that a partition also holds for the MACs that
            machines add.
          const: true
    Plan:
      type: object
      required:
        - name
        - steps
      properties:
        name:
          type: string
        steps:
          type: array
          items:
            $ref: "#/components/schemas/PlanStep"
        placement:
          description: Delays and unequal loads caused by the places of the new machines, in ms over all vNICs, and a
            lower bound for any places. If they are equal, no better places exist. Absent without such
            machines.
          type: object
          required:
            - costMs
            - boundMs
          properties:
            costMs:
              type: number
            boundMs:
              type: number
        unchosen:
          description: "Hosts that get machines although the owner has not chosen them, each as a sentence; absent: none."
          type: array
          items:
            type: string
        displaced:
          description: "Machines of other VIOLINs that their hosts stop to make room, as sentences; absent: none."
          type: array
          items:
            type: string
        notes:
          description: "Remarks on machines, such as converted line ends, each as a sentence; absent: none."
          type: array
          items:
            type: string
        replacesLab:
          description: "The other folder whose lab has this name and would be replaced; absent: none."
          type: string
        replacesViolin:
          description: A lab would replace all machines of a VIOLIN that this host applied from no lab's folder.
          const: true
        refused:
          description: Set if a host would refuse a machine because of its limits; `apply` would then fail with this
            error.
          type: object
          required:
            - message
            - remedy
          properties:
            message:
              type: string
            remedy:
              type: string
    PlanStep:
      type: object
      required:
        - kind
        - what
        - name
        - hosts
        - why
      properties:
        kind:
          enum:
            - add
            - change
            - keep
            - remove
            - restart
        what:
          enum:
            - entity
            - lan
            - violin
        isDoor:
          description: "The entity is a door, such as a jetway; absent: it is a machine."
          const: true
        name:
          type: string
        hosts:
          description: Names of its hosts, in order of preference.
          type: array
          items:
            type: string
        why:
          description: Reason for the placement or the change.
          type: string
        values:
          description: "Old and new values of a changed object; null: none."
          type: array
          items:
            type: object
            required:
              - of
              - from
              - to
            properties:
              of:
                type: string
              from:
                anyOf:
                  - type: string
                  - type: "null"
              to:
                anyOf:
                  - type: string
                  - type: "null"
        keptFiles:
          description: What a restart or removal does to the files of a machine that has had `keep:`. `kept` also with
            `snapshot:`.
          enum:
            - deleted
            - kept
            - renewed
    ProbeSummary:
      description: The latest probes of a path.
      type: object
      required:
        - sent
        - lost
        - queueMs
      properties:
        sent:
          type: number
        lost:
          type: number
        queueMs:
          description: Lasting delay above the shortest round trip of the path.
          type: number
        drops:
          description: "The share of datagrams that were lost lately, and the rate of the rest; absent: there is no
            lasting loss."
          type: object
          required:
            - share
            - bitsPerSecond
          properties:
            share:
              type: number
            bitsPerSecond:
              type: number
    Problem:
      type: object
      required:
        - code
        - severity
        - name
        - detail
        - remedy
      properties:
        code:
          enum:
            - apparmor-profile-missing
            - backup-uplink
            - class-pages-down
            - clock-wrong
            - daemon-absent
            - daemon-other-release
            - exit-blocked
            - exit-without-dns
            - fault-active
            - firewall-drops
            - firewall-unchecked
            - forwarding-disabled
            - guest-system-missing
            - host-disk-full
            - host-disk-unwritable
            - host-displaced
            - host-draining
            - host-revoked
            - host-unjailed
            - identity-damaged
            - jails-unavailable
            - join-requested
            - join-waiting
            - lab-edits-rejected
            - lab-machine-waiting
            - lab-mirror-behind
            - lab-not-synced
            - lending-unchosen
            - machine-disk-full
            - members-frames-only
            - members-lost
            - members-not-started
            - members-too-old
            - members-unjailed
            - membership-ending
            - mesh-port-unusable
            - neighbour-table-full
            - network-degraded
            - network-detached
            - network-key-mismatch
            - network-without-vswitch
            - no-identity
            - path-narrow
            - paths-degraded
            - program-failed
            - program-looping
            - program-restarted
            - program-unhealthy
            - root-key-damaged
            - route-hides-gateway
            - router-silent
            - secrets-exposed
            - settings-invalid
            - shared-folder-separated
            - too-few-admins
            - violin-degraded
            - violin-previous-release
            - violin-warning
        severity:
          $ref: "#/components/schemas/Severity"
        name:
          description: "The subject: the part that has the problem, such as `settings` or the name of a VIOLIN."
          type: string
        detail:
          description: "One line: what is wrong."
          type: string
        remedy:
          description: "One line: what to do. Empty if there is nothing to do."
          type: string
    ProblemReport:
      type: object
      required:
        - problems
        - checks
      properties:
        problems:
          type: array
          items:
            $ref: "#/components/schemas/Problem"
        checks:
          description: The checks of `violin doctor` that need a daemon, including those that passed.
          type: array
          items:
            $ref: "#/components/schemas/Check"
    ProgramStatus:
      type: object
      required:
        - state
        - exitStatus
        - restarts
      properties:
        health:
          description: Of a service with a health check, until its program has ended for good.
          enum:
            - healthy
            - starting
            - unhealthy
        checkOutput:
          description: The last lines of the check that has made it unhealthy.
          type: string
        isPending:
          description: Its health check has not succeeded yet, and commands still wait for that.
          const: true
        recentRestarts:
          description: "Its restarts since it last ran for settledMs, without those during the start of the machine;
            absent: none."
          type: number
        cannotStart:
          description: It has failed during the start of its machine, which stays `booting` until the program stays up
            and is ready.
          const: true
        state:
          description: "`restarting`: it has ended, and starts again after a pause. `exited`: it has ended, and does not
            start again. `paused` and `killed`: it has a fault, until `violin fault resume`."
          enum:
            - exited
            - killed
            - paused
            - restarting
            - running
        exitStatus:
          description: "The status of its last end. After a signal, that is 128 plus the signal's number. Null: it has
            never ended."
          anyOf:
            - type: number
            - type: "null"
        restarts:
          description: Its starts after the first one, since the start of the machine, without those after `violin fault
            kill`.
          type: number
    Progress:
      description: Progress of a long operation; the last row has kind `done`.
      anyOf:
        - type: object
          required:
            - kind
            - plan
          properties:
            kind:
              const: plan
            plan:
              $ref: "#/components/schemas/Plan"
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: step
            text:
              type: string
            running:
              type: string
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: waiting
            text:
              type: string
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: warning
            text:
              type: string
        - type: object
          required:
            - kind
            - text
          properties:
            kind:
              const: done
            text:
              type: string
    QueueCounters:
      description: The present length of the queue of a link, and its counters since the machine started.
      type: object
      required:
        - direction
        - frames
        - bytes
        - sentFrames
        - sentBytes
        - sojournUs
        - drops
        - marks
      properties:
        direction:
          description: "`send`: frames from the machine."
          enum:
            - receive
            - send
        frames:
          type: number
        bytes:
          type: number
        sentFrames:
          description: Frames that left the queue for transmission, and the sum of their times in it.
          type: number
        sentBytes:
          type: number
        sojournUs:
          type: number
        drops:
          type: number
        marks:
          description: Frames that were marked with ECN.
          type: number
    RemovedImage:
      type: object
      required:
        - hash
        - names
      properties:
        hash:
          type: string
        names:
          description: The names that it had on this host.
          type: array
          items:
            type: string
    RestoredViolins:
      description: The VIOLINs of a host after a restore.
      type: object
      required:
        - violins
        - waiting
      properties:
        violins:
          description: Names of the VIOLINs that the host owns now.
          type: array
          items:
            type: string
        waiting:
          description: VIOLINs of the file that stay unused until one of these hosts confirms their current version.
          type: array
          items:
            type: object
            required:
              - name
              - hosts
            properties:
              name:
                type: string
              hosts:
                type: array
                items:
                  type: string
    Revoked:
      type: object
      required:
        - id
        - name
        - isKnown
        - others
      properties:
        id:
          type: string
        name:
          type: string
        isKnown:
          description: "False: this host has never seen the membership of the revoked host. The revocation then applies
            when that host connects."
          type: boolean
        others:
          description: Members that are also revoked, because the revoked host admitted them or countersigned their joins.
          type: array
          items:
            type: object
            required:
              - id
              - name
            properties:
              id:
                type: string
              name:
                type: string
        warnings:
          description: "What ends with the host, and what the revocation cannot achieve; absent: nothing."
          type: array
          items:
            type: string
        leftBehind:
          type: array
          items:
            $ref: "#/components/schemas/LeftBehind"
    RoleRow:
      description: A host with a role in a VIOLIN.
      type: object
      required:
        - host
        - id
        - role
        - by
        - state
        - isPending
      properties:
        host:
          type: string
        id:
          type: string
        role:
          enum:
            - operator
            - owner
            - viewer
        by:
          description: "The owner that gave the role; null: the host has the key that created the VIOLIN."
          anyOf:
            - type: string
            - type: "null"
        state:
          enum:
            - frames-only
            - left
            - reachable
            - revoked
            - unreachable
        isPending:
          description: Whether the host has not accepted the role yet.
          type: boolean
    Severity:
      description: "`error`: something does not work. `warning`: it works with a limitation, or is at risk."
      enum:
        - error
        - warning
    Show:
      type: object
      required:
        - name
        - id
        - owner
        - hosts
        - ownerKey
        - state
        - version
        - expiresAt
        - lost
        - lans
        - entities
        - jetways
        - offers
        - stale
      properties:
        name:
          type: string
        id:
          type: string
        owner:
          type: string
        hosts:
          description: Hosts that store its records. Other members learn only these.
          type: array
          items:
            type: string
        ownerKey:
          description: Key that signed the record.
          type: string
        state:
          $ref: "#/components/schemas/ViolinState"
        version:
          type: number
        expiresAt:
          description: End of the record (ISO 8601); a date in 2106 if its owner is a permanent member.
          type: string
        lost:
          description: "Describes a version from this host that a concurrent change replaced, and the remedy; null: none."
          anyOf:
            - type: string
            - type: "null"
        lans:
          type: array
          items:
            $ref: "#/components/schemas/ShowLan"
        entities:
          type: array
          items:
            $ref: "#/components/schemas/ShowEntity"
        jetways:
          type: array
          items:
            $ref: "#/components/schemas/ShowJetway"
        offers:
          description: vLANs offered to the owners of other hosts.
          type: array
          items:
            type: object
            required:
              - lan
              - to
            properties:
              lan:
                type: string
              to:
                type: string
        delays:
          description: "`delays:` of its topology; absent: none."
          type: array
          items:
            $ref: "#/components/schemas/PathRule"
        faults:
          description: "Its active partitions and delays; absent: none."
          type: array
          items:
            $ref: "#/components/schemas/PathRule"
        roles:
          description: Absent on hosts that do not store the records.
          type: array
          items:
            $ref: "#/components/schemas/RoleRow"
        stale:
          description: Hosts that did not answer; fields known only to them are null.
          type: array
          items:
            type: string
        late:
          description: "Only with `brief`: the hosts whose paths and counters are left out. Their slices may merely be
            busy."
          type: array
          items:
            type: string
        framesOnly:
          description: Those of `stale` whose frames pass. Their machines have the state that they last published.
            Absent like `roles`.
          type: array
          items:
            type: string
        restrictions:
          description: "What hosts of an older release prevent, each with its remedy; absent: nothing."
          type: array
          items:
            type: string
        olderSlices:
          description: "Upgraded hosts on which it still runs with the previous release; absent: none."
          type: array
          items:
            type: string
        behind:
          description: "How hosts have recently fallen behind their links, each with its remedy; absent: none reports
            that."
          type: array
          items:
            type: string
        longLinks:
          description: As in Stats.
          type: array
          items:
            type: object
            required:
              - lan
              - hosts
              - statedMs
              - realMs
            properties:
              lan:
                type: string
              hosts:
                type: array
                prefixItems:
                  - type: string
                  - type: string
                minItems: 2
                maxItems: 2
              statedMs:
                description: Round trips between two of its vNICs.
                type: number
              realMs:
                type: number
        lossyLinks:
          description: As in Stats.
          type: array
          items:
            $ref: "#/components/schemas/LossyLink"
        drops:
          description: Frames dropped since the slices started; absent like `roles`.
          type: array
          items:
            $ref: "#/components/schemas/ShowDrops"
        paths:
          description: Absent like `roles`.
          type: array
          items:
            $ref: "#/components/schemas/ShowPath"
        warnings:
          description: What threatens this host's membership or its mesh, each with its remedy; absent like `roles`.
          type: array
          items:
            type: string
        trouble:
          description: Why the VIOLIN is degraded, apart from the state of its machines; otherwise absent.
          type: string
        diagnoses:
          $ref: "#/components/schemas/Diagnoses"
    ShowDrops:
      description: Frames dropped on one host for one of the reasons in docs/reference/drops.md.
      type: object
      required:
        - host
        - reason
        - frames
      properties:
        host:
          type: string
        reason:
          type: string
        frames:
          type: number
    ShowEntity:
      type: object
      required:
        - name
        - kind
        - driver
        - image
        - host
        - hostId
        - hosts
        - restart
        - by
        - state
        - reason
        - bootMs
        - nics
      properties:
        name:
          type: string
        kind:
          enum:
            - host
            - router
        driver:
          description: "`tap`: an attached host."
          $ref: "#/components/schemas/DriverName"
        image:
          description: Name of its image.
          type: string
        host:
          anyOf:
            - type: string
            - type: "null"
        hostId:
          anyOf:
            - type: string
            - type: "null"
        hosts:
          description: Hosts that may run it, in order.
          type: array
          items:
            type: string
        restart:
          enum:
            - failover
            - never
            - on-failure
        keep:
          description: "Its files are stored on the disk of its host; absent: they are in memory."
          const: true
        by:
          description: Host of the other owner, if the machine or door is on an offered vLAN.
          anyOf:
            - type: string
            - type: "null"
        state:
          enum:
            - booting
            - failed
            - pending
            - refused
            - running
            - stopped
            - unreachable
        reason:
          type: string
        canEnter:
          description: Its script has failed, but its machine accepts `exec`, `console` and `cp`.
          const: true
        waitsForMirrorOn:
          description: Id of the host on which its start waits for the files of the lab's folder. During a move, that is
            the new host.
          type: string
        bootMs:
          anyOf:
            - type: number
            - type: "null"
        memoryMiB:
          description: Its `memory:`.
          type: number
        command:
          description: "The words of its `entrypoint:` and `command:`; absent: it has neither."
          type: array
          items:
            type: string
        program:
          description: "The program of its `command:` or its container image; absent: it has none, or its host has
            reported none."
          $ref: "#/components/schemas/ProgramStatus"
        volumes:
          description: "The volumes that it mounts; absent: none."
          type: array
          items:
            type: object
            required:
              - name
              - path
            properties:
              name:
                type: string
              path:
                type: string
        faults:
          description: "Its faults from `violin fault`; absent: none."
          $ref: "#/components/schemas/MachineFaults"
        isDiskFull:
          description: It has run out of space for its files.
          const: true
        warnings:
          description: "Problems of a running machine; absent: none."
          type: array
          items:
            type: string
        nics:
          type: array
          items:
            type: object
            required:
              - name
              - lan
              - mac
              - ips
              - up
              - link
            properties:
              name:
                type: string
              lan:
                type: string
              mac:
                type: string
              ips:
                type: array
                items:
                  type: string
              up:
                description: The port is connected to a running machine and its link is not down.
                type: boolean
              link:
                description: Impairments of its link, as in the topology file.
                type: object
                additionalProperties:
                  type: string
    ShowJetway:
      type: object
      required:
        - name
        - lan
        - mode
        - bridge
        - host
        - hostId
        - ip
        - enabled
        - state
        - reason
      properties:
        name:
          type: string
        lan:
          type: string
        mode:
          enum:
            - bridge
            - nat
            - ports
        bridge:
          description: Its `bridge:` or its `interface:`.
          anyOf:
            - type: string
            - type: "null"
        ports:
          description: Ports of the host that lead to machines, such as `8080:web:80`; absent in other modes.
          type: array
          items:
            type: string
        host:
          type: string
        hostId:
          type: string
        ip:
          description: Its address on the vLAN; null in mode bridge.
          anyOf:
            - type: string
            - type: "null"
        enabled:
          description: Whether the owner enabled it.
          type: boolean
        state:
          enum:
            - failed
            - open
            - opening
            - refused
            - shut
            - unreachable
        reason:
          type: string
    ShowLan:
      type: object
      required:
        - name
        - subnet
        - ipv6
        - vswitch
        - ports
      properties:
        name:
          type: string
        subnet:
          description: IPv4 and IPv6 network.
          anyOf:
            - type: string
            - type: "null"
        ipv6:
          anyOf:
            - type: string
            - type: "null"
        switching:
          description: "All frames between hosts pass the vSwitch; absent: unicast frames can take shortcuts."
          enum:
            - central
            - hub
        isWire:
          description: It has two ends and no vSwitch, as a cable. `vswitch.active` then names the host of its first
            running end.
          const: true
        vswitch:
          type: object
          required:
            - active
            - standby
            - term
          properties:
            active:
              anyOf:
                - type: string
                - type: "null"
            standby:
              anyOf:
                - type: string
                - type: "null"
            term:
              anyOf:
                - type: number
                - type: "null"
        ports:
          type: array
          items:
            type: object
            required:
              - entity
              - nic
              - mac
              - host
            properties:
              entity:
                type: string
              nic:
                type: string
              mac:
                type: string
              host:
                anyOf:
                  - type: string
                  - type: "null"
    ShowPath:
      description: How the frames of a VIOLIN pass between two of its hosts.
      type: object
      required:
        - hosts
        - path
        - via
        - rttMs
        - datagramBytes
      properties:
        hosts:
          type: array
          prefixItems:
            - type: string
            - type: string
          minItems: 2
          maxItems: 2
        shortcuts:
          description: The vLANs whose unicast frames bypass the vSwitch on this path now.
          type: array
          items:
            type: string
        vswitch:
          description: A third host whose vSwitch the frames of a common vLAN pass instead of this path.
          anyOf:
            - type: string
            - type: "null"
        path:
          description: "`relayed`: by another member; `tunnelled`: over TCP, by the daemons; `none`: no frame passes."
          enum:
            - direct
            - none
            - relayed
            - tunnelled
        via:
          description: Name of the relaying member.
          anyOf:
            - type: string
            - type: "null"
        rttMs:
          anyOf:
            - type: number
            - type: "null"
        datagramBytes:
          description: Longest datagram that the path carries.
          anyOf:
            - type: number
            - type: "null"
        jitterMs:
          description: "Deviation of the round trip; null or absent: unknown."
          anyOf:
            - type: number
            - type: "null"
        loss:
          description: "Share of lost datagrams in the worse direction; null or absent: too few were sent."
          anyOf:
            - type: number
            - type: "null"
        probes:
          description: "The latest probes of both hosts; absent: unknown."
          $ref: "#/components/schemas/ProbeSummary"
        onBackupUplink:
          description: "The hosts whose frames leave through a further uplink on this path; absent: none."
          type: array
          items:
            type: string
        rate:
          description: "Measured rate in bits per second, of the slower direction; null or absent: unknown."
          anyOf:
            - type: number
            - type: "null"
    Stats:
      description: Counters of a VIOLIN. Hosts that do not answer are missing.
      type: object
      required:
        - at
        - nics
        - lans
        - trunks
      properties:
        at:
          description: ISO 8601.
          type: string
        nics:
          description: "`rx`: frames to the machine, `tx`: frames from it."
          type: array
          items:
            type: object
            required:
              - rxFrames
              - txFrames
              - rxBytes
              - txBytes
              - entity
              - nic
              - lan
              - host
              - drops
            properties:
              rxFrames:
                type: number
              txFrames:
                type: number
              rxBytes:
                type: number
              txBytes:
                type: number
              entity:
                type: string
              nic:
                type: string
              lan:
                type: string
              host:
                type: string
              drops:
                type: array
                items:
                  $ref: "#/components/schemas/DroppedFrames"
              queues:
                description: "Absent: no direction of its link has a rate."
                type: array
                items:
                  $ref: "#/components/schemas/QueueCounters"
        lans:
          description: Frames that the vNICs sent into each vLAN, and those that its vSwitches dropped.
          type: array
          items:
            type: object
            required:
              - lan
              - frames
              - bytes
              - drops
            properties:
              lan:
                type: string
              frames:
                type: number
              bytes:
                type: number
              drops:
                type: array
                items:
                  $ref: "#/components/schemas/DroppedFrames"
        trunks:
          description: Encrypted traffic between two hosts, as `host` counts it.
          type: array
          items:
            type: object
            required:
              - rxFrames
              - txFrames
              - rxBytes
              - txBytes
              - host
              - peer
              - up
              - rttMs
              - rejected
            properties:
              rxFrames:
                type: number
              txFrames:
                type: number
              rxBytes:
                type: number
              txBytes:
                type: number
              host:
                type: string
              peer:
                type: string
              up:
                type: boolean
              rttMs:
                anyOf:
                  - type: number
                  - type: "null"
              shortcuts:
                description: "The vLANs whose unicast frames bypass the vSwitch on this trunk now; absent: none."
                type: array
                items:
                  type: string
              rejected:
                description: Rejected datagrams.
                type: number
        hosts:
          description: "The totals of each host; null: unknown. Absent in the pages of a class."
          type: array
          items:
            type: object
            required:
              - host
              - timing
            properties:
              host:
                type: string
              timing:
                anyOf:
                  - $ref: "#/components/schemas/Timing"
                  - type: "null"
        behind:
          description: As in Show.
          type: array
          items:
            type: string
        longLinks:
          description: "The links whose round trip the path between two hosts lengthens now; absent: none."
          type: array
          items:
            type: object
            required:
              - lan
              - hosts
              - statedMs
              - realMs
            properties:
              lan:
                type: string
              hosts:
                type: array
                prefixItems:
                  - type: string
                  - type: string
                minItems: 2
                maxItems: 2
              statedMs:
                description: Round trips between two of its vNICs.
                type: number
              realMs:
                type: number
        lossyLinks:
          description: "The links to which the path between two hosts has recently added loss; absent: none."
          type: array
          items:
            $ref: "#/components/schemas/LossyLink"
        pathLosses:
          description: "The totals of the paths that links with conditions use; absent: none."
          type: array
          items:
            $ref: "#/components/schemas/PathLoss"
        shortCables:
          description: "The cables that were too fast a moment ago, because the path between their hosts became shorter;
            absent: none."
          type: array
          items:
            type: string
        diagnoses:
          $ref: "#/components/schemas/Diagnoses"
    StoredState:
      description: The part of a host's store that belongs into a recovery file.
      type: object
      required:
        - entries
        - violins
      properties:
        entries:
          type: array
          items:
            type: object
            required:
              - section
              - key
              - value
            properties:
              section:
                type: string
              key:
                type: string
              value:
                type: string
        violins:
          description: The signed versions and deletions of the VIOLINs of the host's owner keys.
          type: array
          items:
            type: object
            required:
              - id
              - records
            properties:
              id:
                type: string
              records:
                type: array
                items:
                  type: string
    Succession:
      description: The result of taking over from the host of a recovery file.
      type: object
      required:
        - role
        - warnings
        - retire
        - id
        - name
        - writtenAt
        - hasRootKey
        - ownerKeys
        - violins
        - waiting
      properties:
        role:
          description: The role of this host afterwards.
          enum:
            - admin
            - member
        warnings:
          type: array
          items:
            type: string
        retire:
          description: The argument of `violin revoke` that names the lost host.
          type: string
        id:
          type: string
        name:
          type: string
        writtenAt:
          type: string
        hasRootKey:
          type: boolean
        ownerKeys:
          description: Public keys.
          type: array
          items:
            type: string
        classes:
          description: "Names; absent: none."
          type: array
          items:
            type: string
        violins:
          description: Names of the VIOLINs that the host owns now.
          type: array
          items:
            type: string
        waiting:
          description: VIOLINs of the file that stay unused until one of these hosts confirms their current version.
          type: array
          items:
            type: object
            required:
              - name
              - hosts
            properties:
              name:
                type: string
              hosts:
                type: array
                items:
                  type: string
    Timing:
      description: Sums of one host over some time.
      type: object
      required:
        - frames
        - lateMs
        - delayMs
        - drops
        - elapsedMs
        - busyMs
        - waitMs
        - stolenMs
        - stalledMs
      properties:
        frames:
          description: Frames that left a link with a delay or a rate, and the sum of the times by which they were late.
          type: number
        lateMs:
          type: number
        delayMs:
          description: For each of these frames, the shortest delay of the links in use. Lateness distorts that link the
            most.
          type: number
        drops:
          description: Frames that were dropped for one of the overloadDrops.
          type: number
        elapsedMs:
          description: The time that the following fields cover.
          type: number
        busyMs:
          description: Time in which the busiest forwarding thread had work.
          type: number
        waitMs:
          description: Time in which the most delayed thread of the machines waited for a processor, beyond wakeUpMs a
            turn.
          type: number
        stolenMs:
          description: Time in which a hypervisor withheld the most delayed processor of the host (steal time).
          type: number
        stalledMs:
          description: Time by which a forwarding thread overran its deadlines in stalls. Frames wait as long before
            they enter their links.
          type: number
    Trace:
      type: object
      required:
        - from
        - to
        - address
        - answered
        - rttMs
        - request
        - reply
        - drop
        - unwatched
      properties:
        from:
          type: string
        to:
          description: "The machine that was named; null: an address was."
          anyOf:
            - type: string
            - type: "null"
        address:
          type: string
        answered:
          type: boolean
        rttMs:
          description: Time between request and reply at the vNIC of the sender.
          anyOf:
            - type: number
            - type: "null"
        request:
          type: array
          items:
            $ref: "#/components/schemas/TraceHop"
        reply:
          type: array
          items:
            $ref: "#/components/schemas/TraceHop"
        drop:
          description: "Null: the probe was answered."
          anyOf:
            - $ref: "#/components/schemas/TraceDrop"
            - type: "null"
        pathRules:
          description: "Describes the partitions and delays between both ends; absent: none."
          type: array
          items:
            type: string
        unwatched:
          description: Hosts whose frames are missing.
          type: array
          items:
            type: object
            required:
              - host
              - reason
            properties:
              host:
                type: string
              reason:
                type: string
    TraceDrop:
      description: Where and why a probe or its reply ended.
      type: object
      required:
        - direction
        - reason
        - entity
        - nic
        - lan
        - text
        - remedy
      properties:
        direction:
          $ref: "#/components/schemas/Direction"
        reason:
          $ref: "#/components/schemas/TraceReason"
        entity:
          description: "The machine in which it ended. With `nic`, it ended at the link of that vNIC. Null: it ended on
            `lan`."
          anyOf:
            - type: string
            - type: "null"
        nic:
          anyOf:
            - type: string
            - type: "null"
        lan:
          anyOf:
            - type: string
            - type: "null"
        text:
          description: "One line: what was observed."
          type: string
        remedy:
          description: "One line: what to check."
          type: string
        advice:
          description: "The part of the remedy that concerns a machine, without a command; absent: there is none."
          type: string
    TraceEnd:
      type: object
      required:
        - entity
        - nic
        - host
      properties:
        entity:
          type: string
        nic:
          type: string
        host:
          anyOf:
            - type: string
            - type: "null"
    TraceHop:
      description: One frame on one vLAN.
      type: object
      required:
        - lan
        - from
        - to
        - arrived
        - followsGap
        - source
        - destination
        - ttl
        - fragmented
        - tunnel
        - way
        - vswitch
        - trunks
      properties:
        lan:
          type: string
        from:
          $ref: "#/components/schemas/TraceEnd"
        to:
          description: "The vNIC that received the frame, or else the one with its destination MAC; null: there is none."
          anyOf:
            - $ref: "#/components/schemas/TraceEnd"
            - type: "null"
        arrived:
          description: "Null: unknown, because a host was not watched."
          anyOf:
            - type: boolean
            - type: "null"
        followsGap:
          description: The packet was not seen between the previous hop and this one.
          type: boolean
        source:
          description: Addresses and TTL of the packet on this hop. NAT changes the addresses.
          type: string
        destination:
          type: string
        ttl:
          type: number
        fragmented:
          type: boolean
        tunnel:
          description: "`GRE`, `VXLAN`, `IP` or `MPLS`; null: the packet is in no tunnel."
          anyOf:
            - type: string
            - type: "null"
        way:
          description: "How the frame passed between the hosts; null: it did not arrive, or a host was not watched."
          anyOf:
            - enum:
                - local
                - shortcut
                - vswitch
            - type: "null"
        vswitch:
          description: The host whose vSwitch the frame passed.
          anyOf:
            - type: string
            - type: "null"
        trunks:
          type: array
          items:
            $ref: "#/components/schemas/TraceTrunk"
    TraceReason:
      description: docs/guides/trace.md explains the reasons.
      enum:
        - dropped-by-host
        - link-down
        - link-loss
        - lost
        - no-neighbour
        - no-route
        - not-accepted
        - not-forwarded
        - not-sent
        - not-watched
        - partition
        - path-loss
        - rejected
        - reset
        - stopped
        - too-big
        - ttl-exceeded
        - unreachable
    TraceTrunk:
      description: A trunk that a frame passed, with the path that the trunk has now.
      type: object
      required:
        - from
        - to
        - path
        - via
      properties:
        from:
          type: string
        to:
          type: string
        path:
          description: "Null: its hosts did not report a path."
          anyOf:
            - enum:
                - direct
                - none
                - relayed
                - tunnelled
            - type: "null"
        via:
          description: The relaying host.
          anyOf:
            - type: string
            - type: "null"
    TrashList:
      type: object
      required:
        - items
        - unreachable
      properties:
        items:
          description: Oldest first.
          type: array
          items:
            $ref: "#/components/schemas/TrashRow"
        unreachable:
          description: The hosts that did not answer.
          type: array
          items:
            type: string
    TrashRow:
      type: object
      required:
        - id
        - host
        - violin
        - kind
        - name
        - bytes
        - at
        - expiresAt
      properties:
        id:
          type: string
        host:
          type: string
        violin:
          type: string
        kind:
          enum:
            - changes
            - checkpoint
            - class
            - edits
            - kept
            - shared
            - volume
        name:
          description: The machine, the volume, the path of the shared folder, the checkpoint, or the class.
          type: string
        bytes:
          type: number
        at:
          description: ISO 8601.
          type: string
        expiresAt:
          type: string
    ViolinState:
      enum:
        - degraded
        - gone
        - running
        - starting
        - stopping
    VolumeList:
      type: object
      required:
        - volumes
        - unreachable
      properties:
        volumes:
          type: array
          items:
            $ref: "#/components/schemas/VolumeRow"
        unreachable:
          description: The hosts that did not answer.
          type: array
          items:
            type: string
    VolumeRow:
      type: object
      required:
        - violin
        - name
        - host
        - bytes
        - machines
      properties:
        violin:
          description: The name of its VIOLIN, which may be deleted.
          type: string
        name:
          type: string
        host:
          type: string
        bytes:
          type: number
        machines:
          description: The machines that mount it.
          type: array
          items:
            type: string
    WatchRow:
      description: A row of `watch` (src/api/changes.ts applies it).
      anyOf:
        - type: object
          required:
            - at
            - events
            - kind
            - show
          properties:
            at:
              description: ISO 8601.
              type: string
            events:
              type: array
              items:
                $ref: "#/components/schemas/ChangeEvent"
            kind:
              const: state
            show:
              $ref: "#/components/schemas/Show"
        - type: object
          required:
            - at
            - events
            - kind
            - show
          properties:
            at:
              description: ISO 8601.
              type: string
            events:
              type: array
              items:
                $ref: "#/components/schemas/ChangeEvent"
            kind:
              const: change
            show:
              type: object
              required:
                - lans
                - entities
              properties:
                name:
                  type: string
                id:
                  type: string
                owner:
                  type: string
                hosts:
                  description: Hosts that store its records. Other members learn only these.
                  type: array
                  items:
                    type: string
                ownerKey:
                  description: Key that signed the record.
                  type: string
                state:
                  enum:
                    - degraded
                    - gone
                    - running
                    - starting
                    - stopping
                version:
                  type: number
                expiresAt:
                  description: End of the record (ISO 8601); a date in 2106 if its owner is a permanent member.
                  type: string
                lost:
                  description: "Describes a version from this host that a concurrent change replaced, and the remedy; null:
                    none."
                  anyOf:
                    - type: string
                    - type: "null"
                lans:
                  type: array
                  items:
                    $ref: "#/components/schemas/ShowLan"
                entities:
                  type: array
                  items:
                    $ref: "#/components/schemas/ShowEntity"
                jetways:
                  type: array
                  items:
                    $ref: "#/components/schemas/ShowJetway"
                offers:
                  description: vLANs offered to the owners of other hosts.
                  type: array
                  items:
                    type: object
                    required:
                      - lan
                      - to
                    properties:
                      lan:
                        type: string
                      to:
                        type: string
                delays:
                  description: "`delays:` of its topology; absent: none."
                  type: array
                  items:
                    $ref: "#/components/schemas/PathRule"
                faults:
                  description: "Its active partitions and delays; absent: none."
                  type: array
                  items:
                    $ref: "#/components/schemas/PathRule"
                roles:
                  description: Absent on hosts that do not store the records.
                  type: array
                  items:
                    $ref: "#/components/schemas/RoleRow"
                stale:
                  description: Hosts that did not answer; fields known only to them are null.
                  type: array
                  items:
                    type: string
                late:
                  description: "Only with `brief`: the hosts whose paths and counters are left out. Their slices may merely be
                    busy."
                  type: array
                  items:
                    type: string
                framesOnly:
                  description: Those of `stale` whose frames pass. Their machines have the state that they last published.
                    Absent like `roles`.
                  type: array
                  items:
                    type: string
                restrictions:
                  description: "What hosts of an older release prevent, each with its remedy; absent: nothing."
                  type: array
                  items:
                    type: string
                olderSlices:
                  description: "Upgraded hosts on which it still runs with the previous release; absent: none."
                  type: array
                  items:
                    type: string
                behind:
                  description: "How hosts have recently fallen behind their links, each with its remedy; absent: none reports
                    that."
                  type: array
                  items:
                    type: string
                longLinks:
                  description: As in Stats.
                  type: array
                  items:
                    type: object
                    required:
                      - lan
                      - hosts
                      - statedMs
                      - realMs
                    properties:
                      lan:
                        type: string
                      hosts:
                        type: array
                        prefixItems:
                          - type: string
                          - type: string
                        minItems: 2
                        maxItems: 2
                      statedMs:
                        description: Round trips between two of its vNICs.
                        type: number
                      realMs:
                        type: number
                lossyLinks:
                  description: As in Stats.
                  type: array
                  items:
                    $ref: "#/components/schemas/LossyLink"
                drops:
                  description: Frames dropped since the slices started; absent like `roles`.
                  type: array
                  items:
                    $ref: "#/components/schemas/ShowDrops"
                paths:
                  description: Absent like `roles`.
                  type: array
                  items:
                    $ref: "#/components/schemas/ShowPath"
                warnings:
                  description: What threatens this host's membership or its mesh, each with its remedy; absent like `roles`.
                  type: array
                  items:
                    type: string
                trouble:
                  description: Why the VIOLIN is degraded, apart from the state of its machines; otherwise absent.
                  type: string
                diagnoses:
                  $ref: "#/components/schemas/Diagnoses"
  responses:
    Failed:
      description: The request is not valid (400), or the daemon refused it (409)
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
