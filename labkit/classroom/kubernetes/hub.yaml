# Values for the Helm chart of Zero to JupyterHub (https://z2jh.jupyter.org). The lab's tests run only the hook below,
# against a real broker.
singleuser:
  image:
    name: registry.example/work-queue-lab # your build of the lab's Dockerfile
    tag: latest
  defaultUrl: /lab/tree/mine/00_start_here.ipynb
  storage: { homeMountPath: /home/jovyan/lab/mine } # preserves the learner's copies of the lessons
  lifecycleHooks:
    postStart:
      exec: { command: [python3, -c, "from labkit.setup.lesson_copies import Copies; Copies().refresh()"] }
  memory: { guarantee: 512M, limit: 1G }
  networkPolicy:
    egress:
      - to: [{ podSelector: { matchLabels: { app.kubernetes.io/name: broker } } }]
hub:
  config:
    JupyterHub:
      authenticator_class: dummy # choose your own: https://z2jh.jupyter.org/en/stable/administrator/authentication.html
  extraEnv:
    BROKER_USER: { valueFrom: { secretKeyRef: { name: broker-default-user, key: username } } }
    BROKER_PASSWORD: { valueFrom: { secretKeyRef: { name: broker-default-user, key: password } } }
    BROKER_HOST: broker # the service that broker.yaml creates
  extraConfig:
    broker: |
      import os
      import secrets
      from urllib.parse import quote

      import requests


      def own_virtual_host(spawner):
          """Create the learner's virtual hosts and user, with a new password at every start."""
          host, name, password = os.environ["BROKER_HOST"], quote(spawner.user.name, safe=""), secrets.token_hex(16)
          everything = {"configure": ".*", "write": ".*", "read": ".*"}
          labs = [f"-lab-{number}" for number in range(1, 9)]  # for lessons that are open at the same time
          requests_to_send = {f"users/{name}": {"password": password, "tags": "policymaker"}}
          for end in ("", *labs):
              requests_to_send |= {f"vhosts/{name}{end}": {}, f"permissions/{name}{end}/{name}": everything}
          for path, content in requests_to_send.items():
              login = os.environ["BROKER_USER"], os.environ["BROKER_PASSWORD"]
              port = os.environ.get("BROKER_MANAGEMENT_PORT", "15672")
              requests.put(f"http://{host}:{port}/api/{path}", json=content, auth=login, timeout=10).raise_for_status()
          spawner.environment |= {
              "LABKIT_BROKER": "remote",
              "LABKIT_AMQP_URL": f"amqp://{name}:{password}@{host}/{name}",
              "LABKIT_VHOST": ",".join(f"{spawner.user.name}{end}" for end in labs),
              "LABKIT_ALONE": "04 08 09 10 11 12 lecture",  # these start a broker in the learner's pod
          }


      c.KubeSpawner.pre_spawn_hook = own_virtual_host
