// JupyterLab loads an extension through a webpack "container". This one is written by hand, so there is no build step.
// Don't move these files to a folder named "static": JupyterLab tells browsers to cache those forever.
{
  const entry = document.currentScript.src;
  window._JUPYTERLAB ??= {};
  window._JUPYTERLAB.labkit = {
    init(sharedModules) {
      window._JUPYTERLAB.labkit.sharedModules = sharedModules;
    },
    async get(file) {
      const { default: plugin } = await import(new URL(file, entry));
      return () => ({ __esModule: true, default: plugin });
    },
  };
}
