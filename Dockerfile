# A single-learner image of the lab, with its own RabbitMQ. Use it with `docker run`, Binder or JupyterHub on Kubernetes.
# To keep a learner's work, mount a volume on /home/jovyan/lab/mine. A volume on the home folder would hide the lab.
FROM python:3.15-slim-bookworm
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates git procps tini \
 && rm -rf /var/lib/apt/lists/*
# The base image has no bytecode, and the learner can't add any, so every program would recompile what it imports.
RUN python3 -m compileall -q -x site-packages /usr/local/lib/python3.*/
ARG NB_USER=jovyan
ARG NB_UID=1000
RUN useradd --create-home --shell /bin/bash --uid $NB_UID $NB_USER
ENV LABKIT_BROKER=node PATH=/home/$NB_USER/lab/.venv/bin:$PATH
ENV JUPYTER_PATH=/home/$NB_USER/lab/labkit/setup/jupyter JUPYTER_CONFIG_PATH=/home/$NB_USER/lab/labkit/setup/jupyter
# Without this, JupyterLab's terminals run sh, which has no history or tab completion.
ENV SHELL=/bin/bash
COPY --chown=$NB_UID . /home/$NB_USER/lab
USER $NB_USER
WORKDIR /home/$NB_USER/lab
# A new volume takes this folder's owner. Without the folder, the volume would belong to root.
RUN mkdir mine
# This must match the hub's version. docs/teaching/classroom.md pins a Helm chart that runs this one.
ARG JUPYTERHUB_VERSION=5.5.5
# Starting the broker once downloads the packages and RabbitMQ. A hub runs the jupyterhub package's program instead of CMD.
# pip needs the full path, because the shell remembers the python3 that it found before .venv existed.
RUN python3 -m labkit broker start \
 && python3 -m labkit broker stop \
 && .venv/bin/python -m pip install --no-cache-dir jupyterhub==$JUPYTERHUB_VERSION \
 && rm -rf .labkit/node .labkit/uv ~/.cache
EXPOSE 8888
# Jupyter doesn't reap orphans, so every restart of RabbitMQ would leave zombie processes behind.
ENTRYPOINT ["tini", "--"]
# The lessons are copied at each start, because a volume may be empty or from an older image. Binder replaces CMD.
CMD ["sh", "-c", "python3 -c 'from labkit.setup.lesson_copies import Copies; Copies().refresh()' \
 && exec jupyter lab --ip=0.0.0.0 --no-browser --LabApp.default_url=/lab/tree/mine/00_start_here.ipynb"]
