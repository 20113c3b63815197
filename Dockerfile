# A single-learner image of the lab, with its own RabbitMQ. Use it with `docker run`, Binder or JupyterHub on Kubernetes.
FROM debian:bookworm-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates git procps python3 python3-venv \
 && rm -rf /var/lib/apt/lists/*
ARG NB_USER=jovyan
ARG NB_UID=1000
RUN useradd --create-home --shell /bin/bash --uid $NB_UID $NB_USER
ENV LABKIT_BROKER=node PATH=/home/$NB_USER/lab/.venv/bin:$PATH
ENV JUPYTER_PATH=/home/$NB_USER/lab/labkit/setup/jupyter JUPYTER_CONFIG_PATH=/home/$NB_USER/lab/labkit/setup/jupyter
COPY --chown=$NB_UID . /home/$NB_USER/lab
USER $NB_USER
WORKDIR /home/$NB_USER/lab
# Starting the broker once downloads the packages and RabbitMQ. A hub runs the jupyterhub package's program instead of CMD.
RUN python3 -m labkit broker start \
 && python3 -m labkit broker stop \
 && python3 -m pip install --no-cache-dir jupyterhub \
 && rm -rf .labkit/node .labkit/uv ~/.cache
EXPOSE 8888
CMD ["jupyter", "lab", "--ip=0.0.0.0", "--no-browser", "--LabApp.default_url=/lab/tree/notebooks/00_start_here.ipynb"]
