# The class's RabbitMQ: three nodes on three machines. The lab's tests don't run this file.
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
    # The same settings as the lab's own nodes use (see labkit/brokers/node_config.py).
    additionalConfig: |
      collect_statistics_interval = 1000
      management.sample_retention_policies.global.minute = 5
      management.sample_retention_policies.basic.minute = 1
      management.sample_retention_policies.detailed.10 = 1
