# The class's RabbitMQ: three nodes on three machines. It hasn't been run on a real cluster.
# https://www.rabbitmq.com/kubernetes/operator/using-operator
apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata:
  name: broker
spec:
  replicas: 3
  image: rabbitmq:4.3-management
  resources:
    requests: { cpu: 500m, memory: 1Gi }
    limits: { cpu: "2", memory: 2Gi }
  rabbitmq:
    # labkit/brokers/node_config.py explains these settings. The operator enables the management and Prometheus plugins.
    additionalPlugins: [rabbitmq_consistent_hash_exchange]
    additionalConfig: |
      collect_statistics_interval = 1000
      management.sample_retention_policies.global.minute = 5
      management.sample_retention_policies.basic.minute = 1
      management.sample_retention_policies.detailed.10 = 1
    advancedConfig: |
      [{rabbit, [{permit_deprecated_features, #{management_metrics_collection => true, transient_nonexcl_queues => true}}, {consumer_disconnected_timeout, 1000}, {quorum_tick_interval, 500}]}].
