// jupyterlab-slideshow saves whether the slides are on, reads that setting back, and obeys what it has read.
// On a slow link, the answer from before an Esc would arrive after it, and bring the slides back.

const PLUGIN = "jupyterlab-slideshow:plugin";

/** Make this page read back what it saved last. Call this before the slides first start. */
export function ignoreOutdatedSetting({ settings }) {
  const save = settings.save.bind(settings);
  const fetch = settings.fetch.bind(settings);
  let latest = null;
  settings.save = (id, raw) => {
    if (id === PLUGIN) latest = raw;
    return save(id, raw);
  };
  settings.fetch = async (id) => {
    const plugin = await fetch(id);
    return id === PLUGIN && latest ? { ...plugin, raw: latest } : plugin;
  };
}
