# Runs the lab's broker in a container. You need Docker with Compose 2.23.1 or later.
#
#   docker compose up --wait            start it, at localhost:5672 and http://localhost:15672
#   docker compose stop                 stop it gracefully; its queues are kept
#   docker compose kill                 kill it, to simulate a crash
#   docker compose down --volumes       delete it, along with its messages
#
# The user guest gets a secret password when the lab first connects. `python3 -m labkit broker status` does that, and
# shows which file the password is in.
#
# With several copies of the lab, add -p and this copy's project name, which `docker compose ls --all` lists.
#
# This file also defines the three-node cluster for lesson 09, whose nodes have to be started together. Commands
# without the "cluster" profile don't affect it.
#
#   docker compose -p rabbitmq-lab-cluster up --wait rabbitmq-a rabbitmq-b rabbitmq-c
#   docker compose -p rabbitmq-lab-cluster --profile cluster stop
#   docker compose -p rabbitmq-lab-cluster --profile cluster down --volumes
#
# Environment variables and their defaults:
#
#   RABBITMQ_IMAGE=rabbitmq:4.3-management   any -management image, 3.10 or later; delete the broker before you switch
#                                            to an older version, which can't read the newer version's data. The lab
#                                            keeps a container's image, but `docker compose up` needs this every time
#   LABKIT_AMQP_PORT=5672                    the ports on the host, published on loopback only
#   LABKIT_MANAGEMENT_PORT=15672
#   LABKIT_PROMETHEUS_PORT=15692
#   LABKIT_PERMIT_TRANSIENT=true             set to false to refuse non-durable queues, as RabbitMQ 4.3 does by default;
#                                            apply the change with `docker compose up --wait --force-recreate`
#   LABKIT_AMQP_PORT_A=6172                  the ports of the cluster's nodes, with the suffix _A, _B or _C
#   LABKIT_MANAGEMENT_PORT_A=16172
#   LABKIT_PROMETHEUS_PORT_A=16192
#   COMPOSE_PROJECT_NAME=rabbitmq-lab        a different name gives you a separate broker with its own volume

name: ${COMPOSE_PROJECT_NAME:-rabbitmq-lab}

x-rabbitmq: &rabbitmq
  image: ${RABBITMQ_IMAGE:-rabbitmq:4.3-management}
  healthcheck:
    # RabbitMQ opens its AMQP port last. Using rabbitmq-diagnostics would cost a second of CPU time per check.
    test: [CMD, bash, -c, exec 3<>/dev/tcp/127.0.0.1/5672]
    interval: 2s
    timeout: 5s
    retries: 45
    start_period: 30s
  stop_grace_period: 60s

x-node: &node
  <<: *rabbitmq
  profiles: [cluster]
  # Whoever knows the Erlang cookie controls the nodes, so it's random. Each node proposes one in the volume that they
  # share, and ln succeeds only for the first.
  entrypoint:
    - bash
    - -ec
    - |
      proposal=$$(mktemp /cookie/proposal.XXXXXX)
      od -An -N16 -tx1 /dev/urandom | tr -d ' \n' > "$$proposal"
      ln "$$proposal" /cookie/secret 2> /dev/null || test -s /cookie/secret
      rm "$$proposal"
      install -m 400 /cookie/secret /var/lib/rabbitmq/.erlang.cookie
      exec docker-entrypoint.sh rabbitmq-server
  configs:
    - source: rabbitmq.conf
      target: /etc/rabbitmq/conf.d/90-lab.conf
    - source: cluster.conf
      target: /etc/rabbitmq/conf.d/91-cluster.conf
    - source: advanced.config
      target: /etc/rabbitmq/advanced.config
    - source: enabled_plugins
      target: /etc/rabbitmq/enabled_plugins

x-unbound: &unbound
  # By default, each node binds its threads to specific cores, so the first core ends up doing most of the work.
  RABBITMQ_SCHEDULER_BIND_TYPE: u

services:
  rabbitmq:
    <<: *rabbitmq
    # RabbitMQ stores its data under the node's name, which includes the host name.
    hostname: rabbitmq-lab
    environment: *unbound
    ports:
      - 127.0.0.1:${LABKIT_AMQP_PORT:-5672}:5672
      - 127.0.0.1:${LABKIT_MANAGEMENT_PORT:-15672}:15672
      - 127.0.0.1:${LABKIT_PROMETHEUS_PORT:-15692}:15692
    volumes:
      - data:/var/lib/rabbitmq
    configs:
      - source: rabbitmq.conf
        target: /etc/rabbitmq/conf.d/90-lab.conf
      - source: advanced.config
        target: /etc/rabbitmq/advanced.config
      - source: enabled_plugins
        target: /etc/rabbitmq/enabled_plugins
  rabbitmq-a:
    <<: *node
    hostname: rabbitmq-a
    environment:
      <<: *unbound
      RABBITMQ_NODENAME: a@rabbitmq-a
    ports:
      - 127.0.0.1:${LABKIT_AMQP_PORT_A:-6172}:5672
      - 127.0.0.1:${LABKIT_MANAGEMENT_PORT_A:-16172}:15672
      - 127.0.0.1:${LABKIT_PROMETHEUS_PORT_A:-16192}:15692
    volumes:
      - data-a:/var/lib/rabbitmq
      - cookie:/cookie
  rabbitmq-b:
    <<: *node
    hostname: rabbitmq-b
    environment:
      <<: *unbound
      RABBITMQ_NODENAME: b@rabbitmq-b
    ports:
      - 127.0.0.1:${LABKIT_AMQP_PORT_B:-6173}:5672
      - 127.0.0.1:${LABKIT_MANAGEMENT_PORT_B:-16173}:15672
      - 127.0.0.1:${LABKIT_PROMETHEUS_PORT_B:-16193}:15692
    volumes:
      - data-b:/var/lib/rabbitmq
      - cookie:/cookie
  rabbitmq-c:
    <<: *node
    hostname: rabbitmq-c
    environment:
      <<: *unbound
      RABBITMQ_NODENAME: c@rabbitmq-c
    ports:
      - 127.0.0.1:${LABKIT_AMQP_PORT_C:-6174}:5672
      - 127.0.0.1:${LABKIT_MANAGEMENT_PORT_C:-16174}:15672
      - 127.0.0.1:${LABKIT_PROMETHEUS_PORT_C:-16194}:15692
    volumes:
      - data-c:/var/lib/rabbitmq
      - cookie:/cookie

volumes:
  data:
  data-a:
  data-b:
  data-c:
  cookie:

configs:
  rabbitmq.conf:
    # As on a private node (labkit/brokers/node_config.py), these settings keep the management API's statistics about
    # a second old. All three retention policies are required.
    content: |
      collect_statistics_interval = 1000
      management.sample_retention_policies.global.minute = 5
      management.sample_retention_policies.basic.minute = 1
      management.sample_retention_policies.detailed.10 = 1
      disk_free_limit.absolute = 50000000
  cluster.conf:
    content: |
      net_ticktime = 8
      cluster_partition_handling = autoheal
      cluster_formation.peer_discovery_backend = classic_config
      cluster_formation.classic_config.nodes.1 = a@rabbitmq-a
      cluster_formation.classic_config.nodes.2 = b@rabbitmq-b
      cluster_formation.classic_config.nodes.3 = c@rabbitmq-c
  enabled_plugins:
    # The two plugins that the image enables by default, plus the consistent-hash exchange, which every image ships.
    content: |
      [rabbitmq_management,rabbitmq_prometheus,rabbitmq_consistent_hash_exchange].
  advanced.config:
    # These settings aren't in rabbitmq.conf, because a RabbitMQ version that doesn't know them would refuse to boot.
    content: |
      [{rabbit, [{permit_deprecated_features, #{management_metrics_collection => true, transient_nonexcl_queues => ${LABKIT_PERMIT_TRANSIENT:-true}}}, {consumer_disconnected_timeout, 1000}, {quorum_tick_interval, 500}]}].
