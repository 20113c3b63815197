// Shows each recording on the page, and plays it from its start when it first scrolls into view.
// pictures.py appends this to the picture's own script, which defines playFilm.

const VISIBLE_SHARE = 0.6;

const firstSight = new IntersectionObserver(
  (entries) => {
    for (const { target, intersectionRatio } of entries) {
      if (intersectionRatio < VISIBLE_SHARE) continue;
      firstSight.unobserve(target);
      target.querySelector('.lk-play[data-action="Replay"]')?.click();
    }
  },
  { threshold: VISIBLE_SHARE },
);

for (const recording of document.querySelectorAll("script[data-recording]")) {
  const name = recording.dataset.recording;
  playFilm(name, recording.textContent).then(() => {
    if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    firstSight.observe(document.querySelector(`[data-film="${name}"]`));
  });
}
