# Values for the Helm chart of Zero to JupyterHub (https://z2jh.jupyter.org). They haven't been run on a real cluster.
# docs/teaching/classroom.md has the chart's version, and says what was tested.
singleuser:
  image:
    name: registry.example/work-queue-lab # your build of the lab's Dockerfile
    tag: latest
  defaultUrl: /lab/tree/mine/00_start_here.ipynb
  # The volume keeps the learner's copies of the lessons. On the home folder, the chart's default, it would hide the lab.
  storage: { homeMountPath: /home/jovyan/lab/mine }
  lifecycleHooks:
    postStart:
      exec: { command: [python3, -c, "from labkit.setup.lesson_copies import Copies; Copies().refresh()"] }
  memory: { guarantee: 512M, limit: 2G } # lesson 09's three nodes need about 1 GB on top of JupyterLab
  networkPolicy:
    egress:
      - to: [{ podSelector: { matchLabels: { app.kubernetes.io/name: broker } } }]
hub:
  config:
    JupyterHub:
      # Nobody can log in until you choose an authenticator. The chart's default would let anyone in.
      # https://z2jh.jupyter.org/en/stable/administrator/authentication.html
      authenticator_class: "null"
  extraEnv:
    BROKER_USER: { valueFrom: { secretKeyRef: { name: broker-default-user, key: username } } }
    BROKER_PASSWORD: { valueFrom: { secretKeyRef: { name: broker-default-user, key: password } } }
    BROKER_HOST: broker # the service that broker.yaml creates
  extraConfig:
    broker: |
      import asyncio
      import hashlib
      import os
      import re
      import secrets
      from urllib.parse import quote

      import requests

      OPEN_LABS = 8  # lessons that a learner can have open at the same time
      API_TIMEOUT = 30  # seconds
      LEARNER_TAGS = ["policymaker"]  # lesson 06 sets a policy
      OURS = "Belongs to one learner"  # lessons only empty a virtual host that is recorded as the lab's
      EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}
      # Commas separate virtual hosts, KubeSpawner expands braces, and Kubernetes expands dollar signs.
      PLAIN_NAME = re.compile(r"\w[^,{}$]*")
      LAB_SUFFIX = re.compile(r"-lab-[0-9]+$")


      def call_api(method, *path, content=None):
          """Send a request to the management API as the broker's administrator, and return the response."""
          host = os.environ["BROKER_HOST"]
          port = os.environ.get("BROKER_MANAGEMENT_PORT", "15672")
          login = (os.environ["BROKER_USER"], os.environ["BROKER_PASSWORD"])
          url = f"http://{host}:{port}/api/" + "/".join(quote(part, safe="") for part in path)
          return requests.request(method, url, json=content, auth=login, timeout=API_TIMEOUT)


      def is_staff(name):
          """Return True if the broker has a user with this name who isn't a learner, such as its administrator."""
          response = call_api("GET", "users", name)
          if response.status_code == requests.codes.not_found:
              return False
          response.raise_for_status()
          return response.json()["tags"] != LEARNER_TAGS


      def account_name(name):
          """Return the name of a learner's user and first virtual host: the hub's name for them, if that's safe."""
          if PLAIN_NAME.fullmatch(name) and not LAB_SUFFIX.search(name) and not is_staff(name):
              return name
          # No plain name starts with a tilde.
          return "~" + hashlib.sha256(name.encode()).hexdigest()[:32]


      def create_account(name):
          """Create a learner's user and virtual hosts, with a new password. Return their server's environment."""
          account = account_name(name)
          password = secrets.token_hex(16)
          labs = [f"{account}-lab-{number}" for number in range(1, OPEN_LABS + 1)]
          call_api("PUT", "users", account, content={"password": password, "tags": LEARNER_TAGS}).raise_for_status()
          for vhost in (account, *labs):
              call_api("PUT", "vhosts", vhost, content={"description": OURS}).raise_for_status()
              call_api("PUT", "permissions", vhost, account, content=EVERYTHING).raise_for_status()
          quoted = quote(account, safe="")
          return {
              "LABKIT_BROKER": "remote",
              "LABKIT_AMQP_URL": f"amqp://{quoted}:{password}@{os.environ['BROKER_HOST']}/{quoted}",
              "LABKIT_VHOST": ",".join(labs),
              "LABKIT_ALONE": "04 08 09 10 11 12 lecture",  # these start a broker in the learner's pod
          }


      async def own_virtual_host(spawner):
          """Give a learner's server its account. A thread does the work, so that the hub keeps serving everyone else."""
          spawner.environment |= await asyncio.to_thread(create_account, spawner.user.name)


      c.KubeSpawner.pre_spawn_hook = own_virtual_host
