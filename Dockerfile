# A single-learner image of the lab, with its own RabbitMQ. Use it with `docker run`, Binder or JupyterHub on Kubernetes.
# To keep a learner's work, mount a volume on /home/jovyan/lab/mine. A volume on the home folder would hide the lab.
FROM debian:bookworm-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates git procps python3 python3-venv tini \
 && rm -rf /var/lib/apt/lists/*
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
# This must match the hub's version. docs/teaching/classroom.md pins a Helm chart that runs this one.
ARG JUPYTERHUB_VERSION=5.5.0
# Starting the broker once downloads the packages and RabbitMQ. A hub runs the jupyterhub package's program instead of CMD.
RUN python3 -m labkit broker start \
 && python3 -m labkit broker stop \
 && python3 -m pip install --no-cache-dir jupyterhub==$JUPYTERHUB_VERSION \
 && rm -rf .labkit/node .labkit/uv ~/.cache
EXPOSE 8888
# Jupyter doesn't reap orphans, so every restart of RabbitMQ would leave zombie processes behind.
ENTRYPOINT ["tini", "--"]
CMD ["jupyter", "lab", "--ip=0.0.0.0", "--no-browser", "--LabApp.default_url=/lab/tree/notebooks/00_start_here.ipynb"]
